//! Hands the arguments to the command line and turns its result into an exit status.

use std::process::ExitCode;

/// Answers are made in one thread and freed in another, at which the allocator of the C library is slow.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // Where the kernel gives them unasked, an idle process would take five times the memory. Its children inherit this. A
    // kernel that knows no huge pages refuses, which is as good.
    let _ = rustix::thread::disable_transparent_huge_pages(true);
    gaggle_net::version::set(env!("GAGGLE_VERSION"));
    gaggle_cli::run(std::env::args_os().collect(), gaggle_web_api::routes)
}

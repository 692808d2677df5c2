//! The memory that caches and decoders are sized for.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

/// The environment variable that lowers it.
const MEMORY: &str = "GAGGLE_MEMORY_MB";

/// The bytes of memory that this process shares with the others of its host, within the limits of its cgroups.
pub fn memory_bytes() -> u64 {
    static BYTES: LazyLock<u64> = LazyLock::new(|| {
        let given = std::env::var(MEMORY).ok().and_then(|text| {
            let invalid = |_: &_| tracing::warn!("ignoring {MEMORY}={text}: it must be a number of megabytes");
            Some(text.trim().parse::<u64>().inspect_err(invalid).ok()?.saturating_mul(1_000_000))
        });
        let (info, groups) = (rustix::system::sysinfo(), fs::read_to_string("/proc/self/cgroup").unwrap_or_default());
        let limits = given.into_iter().chain(cgroup_limit(Path::new("/sys/fs/cgroup"), &groups));
        limits.fold(info.totalram.saturating_mul(info.mem_unit.into()), u64::min)
    });
    *BYTES
}

/// The lowest limit of the listed cgroups and their ancestors. A container may see its own cgroup as the root.
fn cgroup_limit(root: &Path, groups: &str) -> Option<u64> {
    let limit = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let file = if controllers.is_empty() { "memory.max" } else { "memory.limit_in_bytes" };
        let read = |group: &Path| fs::read_to_string(root.join(controllers).join(group).join(file)).ok();
        Path::new(group).ancestors().filter_map(|group| read(group)?.trim().parse::<u64>().ok()).min()
    };
    groups.lines().filter_map(limit).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_above_a_process_counts_in_both_versions_of_cgroups() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("slice/memory.max", "900\n"),
            ("slice/free/memory.max", "max\n"),
            ("slice/small/memory.max", "800\n"),
            ("memory/memory.limit_in_bytes", "700\n"),
        ] {
            fs::create_dir_all(root.path().join(file).parent().unwrap()).unwrap();
            fs::write(root.path().join(file), text).unwrap();
        }
        let groups = ["0::/slice/free", "0::/slice/small", "5:cpu:/\n4:memory:/hidden\n0::/", "0::/other", ""];
        assert_eq!(
            groups.map(|groups| cgroup_limit(root.path(), groups)),
            [Some(900), Some(800), Some(700), None, None]
        );
    }
}
pub(crate) fn off(c: char) -> bool {
    static X: LazyLock<String> = LazyLock::new(|| std::env::var("OFF").unwrap_or_default());
    X.contains(c)
}
#[test]
#[ignore]
fn temp_cache() {
    use crate::store::*;
    use gaggle_engine::service::{answer::QueryRequest, cache::Cache, commit, query as v1, rows::*};
    use gaggle_protocol::model::requests::query::*;
    struct C<'a>(&'a dyn Rows, std::cell::Cell<u64>);
    impl C<'_> {
        fn n(&self) -> &dyn Rows {
            self.1.set(self.1.get() + 1);
            self.0
        }
    }
    impl Rows for C<'_> {
        fn get(&self, t: Table, k: &[u8]) -> Option<Vec<u8>> {
            self.n().get(t, k)
        }
        fn ascend(&self, t: Table, a: &[u8], b: &[u8], v: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
            self.n().ascend(t, a, b, v)
        }
        fn descend(&self, t: Table, a: &[u8], b: &[u8], v: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
            self.n().descend(t, a, b, v)
        }
        fn version(&self) -> Option<RowsVersion> {
            self.0.version()
        }
        fn changed(&self, _: RowsVersion, _: &mut dyn FnMut(Table, &[u8])) -> Changed {
            Changed::Told
        }
        fn unlimited(&self) -> Option<&dyn Rows> {
            Some(self.0)
        }
    }
    let dir = std::env::var("DIR").unwrap();
    let open = || {
        LmdbStore::open_existing(
            Path::new(&dir),
            &StoreIdentity { cluster: "community".into(), host: "a".parse().unwrap() },
        )
        .unwrap()
    };
    let mut users = Vec::new();
    open()
        .read(&mut |rows| {
            rows.ascend(Table::Users, &[], &[], &mut |k, _| {
                users.push(gaggle_base::id::UserId(k[..16].try_into().unwrap()));
                if users.len() < 200 { Walk::On } else { Walk::Stop }
            })
        })
        .unwrap();
    let req = |rows: &dyn Rows, u: usize, home: bool| {
        let mut r = QueryRequest::of_v1(
            v1::Query { user: users[u], question: v1::Question::WhoAmI },
            commit::store_state(rows).vector,
            Default::default(),
        );
        r.scope = Scope::All;
        r.query = if home {
            Query::Posts(PostsQuery::newest(Timeline::HomeWithHistory, 20))
        } else {
            Query::notifications(20)
        };
        r
    };
    let io = || {
        fs::read_to_string("/proc/thread-self/io")
            .unwrap()
            .split("read_bytes: ")
            .nth(1)
            .unwrap()
            .lines()
            .next()
            .unwrap()
            .parse::<u64>()
            .unwrap()
            / 4096
    };
    if let Ok(kb) = std::env::var("KB") {
        open()
            .read(&mut |rows| {
                let (c, mut cache) = (C(rows, 0.into()), Cache::default());
                for i in 0..500u32 {
                    if i == 150 {
                        c.1.set(0)
                    }
                    req(rows, blake3::hash(&i.to_le_bytes()).as_bytes()[0] as usize % 200, i % 6 != 0)
                        .evaluate_cached(&c, &mut cache)
                        .unwrap();
                    cache.shrink_to(kb.parse::<usize>().unwrap() << 10);
                }
                println!("RES lookups {}", c.1.get() / 350);
            })
            .unwrap();
        return;
    }
    for home in [true, false] {
        let (mut p, mut l) = (0, 0);
        for u in 0..30 {
            rustix::fs::fadvise(
                fs::File::open(format!("{dir}/store/data.mdb")).unwrap(),
                0,
                None,
                rustix::fs::Advice::DontNeed,
            )
            .unwrap();
            open()
                .read(&mut |rows| {
                    let (c, r) = (C(rows, 0.into()), req(rows, u, home));
                    let b = io();
                    r.evaluate_cached(&c, &mut Cache::default()).unwrap();
                    p += io() - b;
                    l += c.1.get();
                })
                .unwrap();
        }
        println!("RES home={home} pages {} lookups {}", p as f64 / 30., l / 30);
    }
}

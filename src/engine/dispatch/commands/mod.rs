//! Commands at a primary: who may send one, and the facts on which [the planner](gaggle_protocol::planner) runs.

pub(crate) mod inbox;
mod staff;
pub(crate) mod stored;

pub use gaggle_protocol::planner::plan;

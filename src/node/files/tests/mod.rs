//! Tests of the decisions on real tables in memory, and of the folder on a real disk.

mod disk;
mod kept;
mod rules;
mod simulation;
mod world;

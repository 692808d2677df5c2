//! The causes of sanctions, across bulk actions, appeals and federation.

mod causes;
mod follows;
mod model;

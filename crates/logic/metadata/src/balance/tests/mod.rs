//! Tests of the planner: each goal by examples, and all together on random clusters.

mod goals;
mod random_clusters;
mod world;

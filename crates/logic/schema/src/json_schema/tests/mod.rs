mod changes;
mod generated;
mod helpers;
mod limits;
mod records;

//! Limits the failed sign-ins of each browser address. Brokers see only the console's address, so they can't.

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The most failed sign-ins of one user name from one address within [`WINDOW`].
const FAILURES_MAX: usize = 10;
/// The most for all names together. Many people may share an address.
const ADDRESS_FAILURES_MAX: usize = 200;
const WINDOW: Duration = Duration::from_secs(5 * 60);
/// The most addresses with failures. The one with the fewest gives way, so a full table refuses nobody.
const ADDRESSES_MAX: usize = 16_384;

/// The recent failures by address.
#[derive(Debug, Default)]
pub(super) struct Throttle(Mutex<HashMap<IpAddr, Failures>>);

#[derive(Debug)]
struct Failures {
    /// The hash of each failure's user name.
    names: Vec<u64>,
    until: Instant,
}

impl Throttle {
    /// Counts an attempt as failed, before it is made, so that parallel attempts can't pass the limit.
    ///
    /// # Errors
    /// How long the user must wait at this address.
    pub(super) fn charge(&self, address: IpAddr, user: &str) -> Result<(), Duration> {
        let (mut all, now, key) = (self.0.lock(), Instant::now(), network(address));
        all.retain(|_, failures| failures.until > now);
        if all.len() >= ADDRESSES_MAX
            && !all.contains_key(&key)
            && let Some((_, mildest)) = all.iter().map(|(key, it)| (it.names.len(), *key)).min()
        {
            all.remove(&mildest);
        }
        let (name, until) = (all.hasher().hash_one(user), now + WINDOW);
        let failures = all.entry(key).or_insert(Failures {
            names: Vec::new(),
            until,
        });
        let of_name = failures.names.iter().filter(|it| **it == name).count();
        if of_name >= FAILURES_MAX || failures.names.len() >= ADDRESS_FAILURES_MAX {
            return Err(failures.until - now);
        }
        failures.names.push(name);
        Ok(())
    }

    /// Takes back the charge of an attempt that wasn't refused. Earlier failures stay.
    pub(super) fn refund(&self, address: IpAddr, user: &str) {
        let mut all = self.0.lock();
        let name = all.hasher().hash_one(user);
        if let Some(failures) = all.get_mut(&network(address))
            && let Some(index) = failures.names.iter().position(|it| *it == name)
        {
            failures.names.swap_remove(index);
        }
    }
}

/// An IPv6 host can use any address of its /64 network.
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_name_waits_after_ten_failures_whatever_succeeded_between_them() {
        let throttle = Throttle::default();
        let [one, neighbour, other] = ["2001:db8::1", "2001:db8::2", "192.0.2.1"].map(|it| it.parse().unwrap());
        for _ in 0..FAILURES_MAX {
            throttle.charge(one, "ann").unwrap();
            throttle.refund(one, "ann");
            throttle.charge(one, "ann").unwrap();
        }
        assert_eq!(throttle.charge(neighbour, "ann"), Err(WINDOW));
        assert_eq!(throttle.charge(other, "ann"), Ok(()));
        assert_eq!(throttle.charge(one, "bob"), Ok(()));
        tokio::time::advance(WINDOW).await;
        assert_eq!(throttle.charge(one, "ann"), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_cant_try_any_number_of_names() {
        let (throttle, address) = (Throttle::default(), IpAddr::from([192, 0, 2, 1]));
        let tried = (0..1000).filter(|name: &i32| throttle.charge(address, &name.to_string()).is_ok());
        assert_eq!(tried.count(), ADDRESS_FAILURES_MAX);
    }
}

//! Compares the schemas of responses with the codec, in every version.

use bytes::Bytes;
use proptest::prelude::*;

use super::bodies::{Entropy, body_of};
use super::codec::{decode_response, response_versions};
use super::{allocation, mutilate};
use crate::apis::served_apis;
use crate::decode_guard::{check_response, response_schemas};

fn all() -> impl Iterator<Item = (i16, i16)> {
    served_apis().iter().flat_map(|api| {
        let versions = response_versions(api.key);
        (versions.min..=versions.max).map(|version| (api.key, version))
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn the_codec_takes_the_bytes_of_each_schema(entropy in prop::collection::vec(any::<u8>(), 0..600)) {
        for (key, version) in all() {
            let Some(schema) = response_schemas::of(key) else { continue };
            let body = Bytes::from(body_of(schema, version, &mut Entropy::new(&entropy)));
            prop_assert_eq!(check_response(key, version, &body), Ok(()), "key {} version {}", key, version);
            prop_assert_eq!(decode_response(key, version, body.clone()), Ok(body.len()), "key {} version {}", key, version);
        }
    }

    /// A response without a schema gets the random bytes themselves.
    #[test]
    fn a_damaged_response_is_refused_or_decoded_within_bounds(
        entropy in prop::collection::vec(any::<u8>(), 0..300),
        mutations in prop::collection::vec((any::<u16>(), any::<u8>(), 0_usize..8), 1..4),
    ) {
        for (key, version) in all() {
            let valid = response_schemas::of(key).map(|schema| body_of(schema, version, &mut Entropy::new(&entropy)));
            let mut body = valid.unwrap_or_else(|| entropy.clone());
            for &(at, byte, kind) in &mutations {
                mutilate(&mut body, at as usize, byte, kind);
            }
            if check_response(key, version, &body).is_ok() {
                let bound = 512 * body.len() + 65_536;
                let (_, allocated) = allocation::peak(|| decode_response(key, version, Bytes::from(body)));
                prop_assert!(allocated <= bound, "key {} version {}: {}", key, version, allocated);
            }
        }
    }
}

//! What a queue delivers after `klamm erase`.

use bytes::Bytes;
use metadata::proto::{ClusterLevel, Erasure, ErasureScope};
use metadata::record::uuid_bytes;
use records::{Tail, batches};
use share::AckType::Release;

use super::queue::{Queue, VERSION, key, keyed};

#[tokio::test(start_paused = true)]
async fn neither_cache_serves_an_erased_record() {
    for (queue, left) in [(Queue::new().await, "bcb"), (Queue::ordered().await, "bc")] {
        queue.lone.replay(ClusterLevel { level: 6 }.into()).await;
        queue.append(keyed("abacb")).await;
        let mut member = queue.member("a");
        assert_eq!(member.fetch(1).await, [(0, 0, 1)]);
        member.must(Release, 0, 0).await;

        let hasher = queue.lone.context().shared.image.load().key_hasher();
        let request = Erasure {
            id: 1,
            digests: hasher.digests(&[Bytes::from("a")]),
            ..Erasure::default()
        };
        let scope = ErasureScope {
            erasure_id: 1,
            topic_id: uuid_bytes(key().partition.topic_id.0),
            ends: vec![queue.replica().erasure_end().unwrap().into()],
            ..ErasureScope::default()
        };
        queue.lone.replay(request.into()).await;
        queue.lone.replay(scope.into()).await;
        let response = queue.lone.ask(VERSION, &member.request(9)).await;
        let sent = response.responses[0].partitions[0].records.clone().unwrap();
        let records = batches(&sent, Tail::Whole).flat_map(|batch| batch.unwrap().records().unwrap());
        let keys = Vec::from_iter(records.flat_map(|record| record.unwrap().key.unwrap()));
        assert_eq!(String::from_utf8_lossy(&keys), left);
    }
}

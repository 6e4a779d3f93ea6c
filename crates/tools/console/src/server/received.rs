//! Counts the responses that the console gets from brokers. Their size follows from the cluster's topics and groups.

use std::sync::Arc;
use std::time::Duration;

use admin::connection::Connection;
use client::{Connector, Dialer, Dialing, ResponseMemory};
use futures::future::BoxFuture;
use http_server::{HttpMemory, Purpose};

/// A response with its decoded structures takes this many times its size. Metadata has the highest ratio.
const DECODED_FACTOR: usize = 5;

#[derive(Debug, Clone)]
struct Counting {
    dialer: Arc<dyn Dialer>,
    memory: HttpMemory,
}

/// The same connection, whose clients reserve each large response before they read it.
pub(super) fn counted(connection: Connection, memory: &HttpMemory) -> Connection {
    let (dialer, memory) = (connection.dialer(), memory.clone());
    connection.with_dialer(Arc::new(Counting { dialer, memory }))
}

impl Dialer for Counting {
    fn dial<'a>(
        &'a self,
        connector: &'a Connector,
        address: &'a str,
        client_id: &'a str,
        timeout: Duration,
    ) -> Dialing<'a> {
        Box::pin(async move {
            let client = self.dialer.dial(connector, address, client_id, timeout).await?;
            Ok(client.within(Arc::new(self.clone())))
        })
    }
}

impl ResponseMemory for Counting {
    fn reserve(&self, bytes: usize) -> BoxFuture<'_, Result<Box<dyn Send>, String>> {
        Box::pin(async move {
            match self.memory.reserve(Purpose::Work, bytes * DECODED_FACTOR).await {
                Ok(room) => Ok(Box::new(room) as Box<dyn Send>),
                Err(shortage) => Err(shortage.to_string()),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use client::{Client, metadata_request};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
    use wire::messages::metadata_response::MetadataResponseTopic;
    use wire::messages::{ApiKey, ApiVersionsResponse, MetadataResponse, api_versions_response};

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);

    /// A broker whose Metadata response has about 120 kB.
    #[derive(Debug)]
    struct LargeCluster;

    async fn serve(mut pipe: DuplexStream) -> std::io::Result<()> {
        loop {
            let mut frame = vec![0; pipe.read_u32().await? as usize];
            pipe.read_exact(&mut frame).await?;
            let header = wire::decode_header(&mut frame.into()).unwrap();
            let (key, version, id) = (header.api_key, header.api_version, header.correlation_id);
            let response = if key == ApiKey::Metadata as i16 {
                let topic = MetadataResponseTopic::default().with_name(Some(client::topic_name(&"t".repeat(100))));
                wire::encode_response(
                    key,
                    version,
                    id,
                    &MetadataResponse::default().with_topics(vec![topic; 1000]),
                )
            } else {
                let range = api_versions_response::ApiVersion::default().with_api_key(ApiKey::Metadata as i16);
                let ranges = vec![range.with_max_version(12)];
                wire::encode_response(key, version, id, &ApiVersionsResponse::default().with_api_keys(ranges))
            };
            pipe.write_all(&response.unwrap().to_bytes()).await?;
        }
    }

    impl Dialer for LargeCluster {
        fn dial<'a>(
            &'a self,
            _: &'a Connector,
            address: &'a str,
            client_id: &'a str,
            timeout: Duration,
        ) -> Dialing<'a> {
            let (near, far) = tokio::io::duplex(4096);
            tokio::spawn(serve(far));
            Box::pin(Client::over(Box::new(near), address, client_id, timeout))
        }
    }

    async fn topics(memory: &HttpMemory) -> anyhow::Result<MetadataResponse> {
        let connection = Connection::to("broker:9092".to_owned(), TIMEOUT).with_dialer(Arc::new(LargeCluster));
        counted(connection, memory).call(&metadata_request(None)).await
    }

    #[tokio::test]
    async fn a_response_is_counted_while_it_is_used_and_refused_if_it_can_never_fit() {
        let memory = HttpMemory::fixed(1 << 20);
        let response = topics(&memory).await.unwrap();
        assert!(memory.used_bytes(Purpose::Work) > 500_000);
        drop(response);
        assert_eq!(memory.used_bytes(Purpose::Work), 0);

        let refusal = topics(&HttpMemory::of_node(|| 400_000)).await.unwrap_err();
        assert!(
            format!("{refusal:#}").contains("klamm.memory.limit.bytes"),
            "{refusal:#}"
        );
    }
}

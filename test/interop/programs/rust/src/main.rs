//! The official Rust client with its default settings, driven by foreign-client.ts, where the arguments and the
//! lines of the output are described. It has no push consumer, and its producer does not retry: an application
//! that wants to lose nothing retries with the same message id, as `send` does.

use std::collections::{HashMap, HashSet};
use std::error::Error;
use std::future::{poll_fn, Future};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rocketmq::conf::{ClientOption, ProducerOption, SimpleConsumerOption};
use rocketmq::model::common::{FilterExpression, FilterType};
use rocketmq::model::message::{Message, MessageBuilder, MessageView};
use rocketmq::model::transaction::{Transaction, TransactionResolution};
use rocketmq::{Producer, SimpleConsumer};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::{sleep, timeout};

const LANES: usize = 8;
const LATER_COUNT: i64 = 60;
const LATER_PER_SECOND: i64 = 20;
const AHEAD_SECONDS: i64 = 8;
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// All attempts for a message group go to one node, so they must outlast the 30 s between route updates.
const ATTEMPTS_MAX: usize = 600;
const TOUR_TIME_MAX: Duration = Duration::from_secs(60);
const INVISIBLE_TIME: Duration = Duration::from_secs(30);

type Outcome = Result<(), Box<dyn Error>>;

/// A message that can be sent again under the same id; what the library builds is used up by a send.
#[derive(Clone)]
struct Letter {
    id: String,
    topic: String,
    tag: String,
    keys: Vec<String>,
    body: String,
    /// Seconds since 1970.
    due: Option<i64>,
    message_group: Option<String>,
}

impl Message for Letter {
    fn take_message_id(&mut self) -> String {
        self.id.clone()
    }
    fn take_topic(&mut self) -> String {
        self.topic.clone()
    }
    fn take_body(&mut self) -> Vec<u8> {
        self.body.clone().into_bytes()
    }
    fn take_tag(&mut self) -> Option<String> {
        Some(self.tag.clone())
    }
    fn take_keys(&mut self) -> Vec<String> {
        self.keys.clone()
    }
    fn take_properties(&mut self) -> HashMap<String, String> {
        HashMap::new()
    }
    fn take_message_group(&mut self) -> Option<String> {
        self.message_group.clone()
    }
    fn take_delivery_timestamp(&mut self) -> Option<i64> {
        self.due
    }
    fn transaction_enabled(&mut self) -> bool {
        false
    }
}

fn letter(topic: &str, tag: &str, keys: &[&str], body: &str) -> Result<Letter, Box<dyn Error>> {
    let mut template = MessageBuilder::builder().set_topic(topic).set_body(vec![0]).build()?;
    Ok(Letter {
        id: template.take_message_id(),
        topic: topic.to_string(),
        tag: tag.to_string(),
        keys: keys.iter().map(|key| key.to_string()).collect(),
        body: body.to_string(),
        due: None,
        message_group: None,
    })
}

/// The client panics when its first connection to a node is refused. An application must catch that to retry.
async fn catching<T, E: std::fmt::Debug>(call: impl Future<Output = Result<T, E>>) -> Result<T, String> {
    let mut call = pin!(call);
    poll_fn(|context| match catch_unwind(AssertUnwindSafe(|| call.as_mut().poll(context))) {
        Ok(poll) => poll.map_err(|error| format!("{error:?}")),
        Err(_) => Poll::Ready(Err("the client panicked".to_string())),
    })
    .await
}

async fn send(producer: &Producer, letter: Letter) {
    for _ in 0..ATTEMPTS_MAX {
        match catching(producer.send(letter.clone())).await {
            Ok(receipt) => return println!("sent\t{}\t{}", receipt.message_id(), letter.body),
            Err(error) => eprintln!("Sends {} again: {error:?}", letter.id),
        }
        sleep(RETRY_PAUSE).await;
    }
    println!("failed\t{}\tno attempt was answered", letter.body);
}

fn say_received(view: &MessageView) {
    let body = String::from_utf8_lossy(view.body());
    let (id, attempt, tag) = (view.message_id(), view.delivery_attempt(), view.tag().unwrap_or(""));
    println!("received\tsimple\t{id}\t{attempt}\t{tag}\t{}\t{body}", view.keys().join(","));
}

async fn start_producer(endpoints: &str, topic: &str) -> Result<Producer, Box<dyn Error>> {
    let mut option = ProducerOption::default();
    option.set_topics(vec![topic]);
    let mut producer = Producer::new(option, client_option(endpoints))?;
    producer.start().await?;
    Ok(producer)
}

async fn start_consumer(endpoints: &str, topic: &str) -> Result<SimpleConsumer, Box<dyn Error>> {
    let mut option = SimpleConsumerOption::default();
    option.set_topics(vec![topic]);
    option.set_consumer_group(format!("{topic}-simple"));
    let mut consumer = SimpleConsumer::new(option, client_option(endpoints))?;
    consumer.start().await?;
    Ok(consumer)
}

fn client_option(endpoints: &str) -> ClientOption {
    let mut option = ClientOption::default();
    option.set_access_url(endpoints);
    option
}

async fn receive_once(consumer: &SimpleConsumer, topic: &str) -> Result<Vec<String>, Box<dyn Error>> {
    let everything = FilterExpression::new(FilterType::Tag, "*");
    let views = consumer.receive_with(topic, &everything, 32, INVISIBLE_TIME).await?;
    let mut acknowledged = Vec::new();
    for view in views {
        say_received(&view);
        let is_in_order = view.message_group().is_some_and(|group| !group.is_empty());
        if is_in_order && view.body().ends_with(b"17") && view.delivery_attempt() == 1 {
            continue;
        }
        consumer.ack(&view).await?;
        acknowledged.push(view.message_id().to_string());
    }
    Ok(acknowledged)
}

async fn tour(endpoints: &str, topic: &str) -> Outcome {
    let producer = start_producer(endpoints, topic).await?;
    send(&producer, letter(topic, "greeting", &["order-1"], "你好, mq-raft")?).await;
    send(&producer, letter(topic, "greeting", &["order-2"], "again")?).await;
    let consumer = start_consumer(endpoints, topic).await?;
    let mut acknowledged = HashSet::new();
    timeout(TOUR_TIME_MAX, async {
        while acknowledged.len() < 2 {
            acknowledged.extend(receive_once(&consumer, topic).await?);
        }
        Ok::<(), Box<dyn Error>>(())
    })
    .await??;
    consumer.shutdown().await?;
    producer.shutdown().await?;
    Ok(())
}

/// Sends messages for some seconds later, and consumes until its input ends.
async fn later(endpoints: &str, topic: &str) -> Outcome {
    let producer = start_producer(endpoints, topic).await?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() as i64;
    for i in 0..LATER_COUNT {
        let due = Some(now + AHEAD_SECONDS + i / LATER_PER_SECOND);
        send(&producer, Letter { due, ..letter(topic, "later", &[], &format!("later {i}"))? }).await;
    }
    println!("stopped");
    let consumer = start_consumer(endpoints, topic).await?;
    let mut commands = BufReader::new(tokio::io::stdin()).lines();
    tokio::select! {
        line = commands.next_line() => { line?; }
        () = receive_on(&consumer, topic) => unreachable!("it receives for ever"),
    }
    consumer.shutdown().await?;
    producer.shutdown().await?;
    Ok(())
}

async fn receive_on(consumer: &SimpleConsumer, topic: &str) {
    loop {
        if let Err(error) = catching(receive_once(consumer, topic)).await {
            eprintln!("Receives again: {error:?}");
            sleep(RETRY_PAUSE).await;
        }
    }
}

/// Sends in lanes until told to stop, and consumes until its input ends. In order, each lane is a message group.
async fn load(endpoints: &str, topic: &str, is_in_order: bool) -> Outcome {
    let producer = Arc::new(start_producer(endpoints, topic).await?);
    let consumer = start_consumer(endpoints, topic).await?;
    let is_stopped = Arc::new(AtomicBool::new(false));
    let lanes: Vec<_> = (0..LANES)
        .map(|lane| {
            let (producer, is_stopped) = (producer.clone(), is_stopped.clone());
            let topic = topic.to_string();
            tokio::spawn(async move {
                for number in (0..).take_while(|_| !is_stopped.load(Ordering::Relaxed)) {
                    let body = format!("lane-{lane} {number}");
                    let message_group = is_in_order.then(|| format!("lane-{lane}"));
                    let letter = letter(&topic, "load", &[], &body).expect("a message with topic and body");
                    send(&producer, Letter { message_group, ..letter }).await;
                }
            })
        })
        .collect();
    let mut commands = BufReader::new(tokio::io::stdin()).lines();
    let commanding = async {
        commands.next_line().await?;
        is_stopped.store(true, Ordering::Relaxed);
        for lane in lanes {
            lane.await?;
        }
        println!("stopped");
        commands.next_line().await?;
        Ok::<(), Box<dyn Error>>(())
    };
    tokio::select! {
        done = commanding => done?,
        () = receive_on(&consumer, topic) => unreachable!("it receives for ever"),
    }
    consumer.shutdown().await?;
    Arc::into_inner(producer).expect("the lanes have ended").shutdown().await?;
    Ok(())
}

async fn transactions(endpoints: &str, topic: &str) -> Outcome {
    let mut option = ProducerOption::default();
    option.set_topics(vec![topic]);
    let answer_tag = |_, view: MessageView| {
        println!("checked\t{}", String::from_utf8_lossy(view.body()));
        match view.tag() {
            Some("COMMIT") => TransactionResolution::COMMIT,
            _ => TransactionResolution::ROLLBACK,
        }
    };
    let mut producer = Producer::new_transaction_producer(option, client_option(endpoints), Box::new(answer_tag))?;
    producer.start().await?;
    println!("ready");
    let mut open = HashMap::new();
    let mut commands = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = commands.next_line().await? {
        let words: Vec<&str> = line.split(' ').collect();
        let (command, body) = (words[0], words[words.len() - 1]);
        let outcome = if command == "half" {
            let message = MessageBuilder::transaction_message_builder(topic, body.as_bytes().to_vec())
                .set_tag(words[1])
                .build()?;
            producer.send_transaction_message(message).await.map(|transaction| {
                open.insert(body.to_string(), transaction);
            })
        } else {
            let transaction = open.remove(body).ok_or("no such transaction")?;
            if command == "commit" {
                transaction.commit().await
            } else {
                transaction.rollback().await
            }
        };
        match outcome {
            Ok(()) => println!("done\t{command}\t{body}"),
            Err(error) => println!("failed\t{command} {body}\t{error:?}"),
        }
    }
    producer.shutdown().await?;
    Ok(())
}

#[tokio::main]
async fn main() -> Outcome {
    let args: Vec<String> = std::env::args().collect();
    let [_, mode, endpoints, _tls, topic] = args.as_slice() else {
        return Err("Wants: tour|load|order|transactions|later ENDPOINTS plaintext TOPIC".into());
    };
    match mode.as_str() {
        "tour" => tour(endpoints, topic).await?,
        "transactions" => transactions(endpoints, topic).await?,
        "later" => later(endpoints, topic).await?,
        _ => load(endpoints, topic, mode == "order").await?,
    }
    println!("closed");
    Ok(())
}

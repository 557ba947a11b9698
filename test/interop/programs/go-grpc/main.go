// RocketMQ's 5.x client for Go with its default settings, driven by foreign-client.ts, where the arguments and
// the lines of the output are described.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	protocol "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const (
	lanes        = 8
	retryPause   = 200 * time.Millisecond
	longPoll     = 5 * time.Second
	invisibility = 30 * time.Second
	batchSize    = 16
)

var (
	output    sync.Mutex
	endpoints = os.Args[2]
	topic     = os.Args[4]
)

func say(fields ...string) {
	output.Lock()
	defer output.Unlock()
	fmt.Println(strings.Join(fields, "\t"))
}

func sayReceived(way string, message *rocketmq.MessageView) {
	attempt := fmt.Sprint(message.GetDeliveryAttempt())
	keys := strings.Join(message.GetKeys(), ",")
	say("received", way, message.GetMessageId(), attempt, *message.GetTag(), keys, string(message.GetBody()))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	rocketmq.EnableSsl = os.Args[3] == "tls"
	consumed := make(chan struct{}, 2)
	receiver := startPushConsumer(consumed)
	sender, err := rocketmq.NewProducer(configOf(""), rocketmq.WithTopics(topic))
	check(err)
	check(sender.Start())
	switch os.Args[1] {
	case "tour":
		check(send(sender, "你好, mq-raft", "greeting", "order-1"))
		check(send(sender, "again", "greeting", "order-2"))
		receiveAll(2)
		<-consumed
		<-consumed
	case "load":
		load(sender)
	default:
		panic("unknown: " + os.Args[1])
	}
	check(sender.GracefulStop())
	check(receiver.GracefulStop())
	say("closed")
}

// The client requires credentials, though they may be empty.
func configOf(group string) *rocketmq.Config {
	return &rocketmq.Config{Endpoint: endpoints, ConsumerGroup: group, Credentials: &credentials.SessionCredentials{}}
}

func everything() map[string]*rocketmq.FilterExpression {
	return map[string]*rocketmq.FilterExpression{topic: rocketmq.SUB_ALL}
}

// An "again" fails at first. Each greeting that is consumed is reported to the channel.
func startPushConsumer(consumed chan<- struct{}) rocketmq.PushConsumer {
	consume := func(message *rocketmq.MessageView) rocketmq.ConsumerResult {
		sayReceived("push", message)
		if string(message.GetBody()) == "again" && message.GetDeliveryAttempt() == 1 {
			return rocketmq.FAILURE
		}
		if *message.GetTag() == "greeting" {
			consumed <- struct{}{}
		}
		return rocketmq.SUCCESS
	}
	receiver, err := rocketmq.NewPushConsumer(
		configOf(topic+"-push"),
		rocketmq.WithPushAwaitDuration(longPoll),
		rocketmq.WithPushSubscriptionExpressions(everything()),
		rocketmq.WithPushMessageListener(&rocketmq.FuncMessageListener{Consume: consume}),
	)
	check(err)
	check(receiver.Start())
	return receiver
}

func receiveAll(count int) {
	receiver, err := rocketmq.NewSimpleConsumer(
		configOf(topic+"-simple"),
		rocketmq.WithSimpleAwaitDuration(longPoll),
		rocketmq.WithSimpleSubscriptionExpressions(everything()),
	)
	check(err)
	check(receiver.Start())
	for count > 0 {
		messages, err := receiver.Receive(context.Background(), batchSize, invisibility)
		// An empty poll is an error in this client.
		if status, isStatus := rocketmq.AsErrRpcStatus(err); isStatus && status.GetCode() == int32(protocol.Code_MESSAGE_NOT_FOUND) {
			continue
		}
		check(err)
		for _, message := range messages {
			sayReceived("simple", message)
			check(receiver.Ack(context.Background(), message))
			count--
		}
	}
	check(receiver.GracefulStop())
}

// Sends in lanes until told to stop, and returns when its input ends.
func load(sender rocketmq.Producer) {
	var next atomic.Int64
	var stopped atomic.Bool
	var running sync.WaitGroup
	for range lanes {
		running.Add(1)
		go func() {
			defer running.Done()
			for !stopped.Load() {
				body := fmt.Sprint(topic, " ", next.Add(1))
				if err := send(sender, body, "load"); err != nil {
					say("failed", body, strings.ReplaceAll(err.Error(), "\n", " "))
					time.Sleep(retryPause)
				}
			}
		}()
	}
	input := bufio.NewReader(os.Stdin)
	input.ReadString('\n')
	stopped.Store(true)
	running.Wait()
	say("stopped")
	input.ReadString('\n')
}

func send(sender rocketmq.Producer, body, tag string, keys ...string) error {
	message := &rocketmq.Message{Topic: topic, Body: []byte(body)}
	message.SetTag(tag)
	message.SetKeys(keys...)
	receipts, err := sender.Send(context.Background(), message)
	if err == nil {
		say("sent", receipts[0].MessageID, body)
	}
	return err
}

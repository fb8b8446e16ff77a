package main

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// How long `take` waits for the first message.
const takeWait = time.Second

func consumerOptions(r request) []consumer.Option {
	options := []consumer.Option{
		consumer.WithNameServer(strings.Split(r.Address, ";")),
		consumer.WithGroupName(r.Group),
		consumer.WithInstance(r.Name),
		consumer.WithNamespace(r.Namespace),
		consumer.WithCredentials(r.credentials()),
		consumer.WithTls(r.IsTLS),
		consumer.WithConsumerOrder(r.IsOrderly),
		consumer.WithSuspendCurrentQueueTimeMillis(100 * time.Millisecond),
	}
	switch r.From {
	case "", "first":
		options = append(options, consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	case "last":
		options = append(options, consumer.WithConsumeFromWhere(consumer.ConsumeFromLastOffset))
	default:
		options = append(options, consumer.WithConsumeFromWhere(consumer.ConsumeFromTimestamp), consumer.WithConsumeTimestamp(r.From))
	}
	if r.IsBroadcast {
		options = append(options, consumer.WithConsumerModel(consumer.BroadCasting))
	}
	if r.MaxRetries != nil {
		options = append(options, consumer.WithMaxReconsumeTimes(*r.MaxRetries))
	}
	return options
}

func selectorOf(r request) consumer.MessageSelector {
	if r.SQL != "" {
		return consumer.MessageSelector{Type: consumer.SQL92, Expression: r.SQL}
	}
	return consumer.MessageSelector{Type: consumer.TAG, Expression: r.Tags}
}

func describe(m *primitive.MessageExt) object {
	return object{
		"id": m.MsgId, "topic": m.Topic, "body": string(m.Body), "tag": m.GetTags(),
		"keys": strings.TrimSpace(m.GetKeys()), "flag": m.Flag, "properties": m.GetProperties(),
		"queueId": m.Queue.QueueId, "offset": m.QueueOffset, "retryCount": m.ReconsumeTimes,
		"bornAt": m.BornTimestamp, "storedAt": m.StoreTimestamp, "receivedAt": time.Now().UnixMilli(),
	}
}

// The properties `fails` and `holds` of a message control the listener of a push consumer.
type pushReceiver struct {
	consumer rocketmq.PushConsumer
	options  request
	inbox    chan object
	released chan struct{}
	release  func()
}

func newPushReceiver(r request) (client, error) {
	created, err := rocketmq.NewPushConsumer(consumerOptions(r)...)
	if err != nil {
		return nil, err
	}
	p := &pushReceiver{consumer: created, options: r, inbox: make(chan object, 10_000), released: make(chan struct{})}
	p.release = sync.OnceFunc(func() { close(p.released) })
	for _, topic := range r.Topics {
		if err := created.Subscribe(topic, selectorOf(r), p.consume); err != nil {
			return nil, err
		}
	}
	return p, created.Start()
}

func (p *pushReceiver) consume(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
	message := messages[0]
	p.inbox <- describe(message)
	if p.options.NeverFails {
		return consumer.ConsumeSuccess, nil
	}
	if message.GetProperty("holds") != "" {
		<-p.released
	}
	failureCount, _ := strconv.Atoi(message.GetProperty("fails"))
	if int(message.ReconsumeTimes) >= failureCount {
		return consumer.ConsumeSuccess, nil
	}
	if p.options.IsOrderly {
		return consumer.SuspendCurrentQueueAMoment, nil
	}
	concurrent, _ := primitive.GetConcurrentlyCtx(ctx)
	concurrent.DelayLevelWhenNextConsume = p.options.RetryLevel
	return consumer.ConsumeRetryLater, nil
}

func (p *pushReceiver) run(r request) (object, error) {
	if r.Op == "release" {
		p.release()
		return nil, nil
	}
	messages := []object{}
	select {
	case first := <-p.inbox:
		messages = append(messages, first)
	case <-time.After(takeWait):
	}
	for len(p.inbox) > 0 {
		messages = append(messages, <-p.inbox)
	}
	return object{"messages": messages}, nil
}

func (p *pushReceiver) close() error {
	defer p.release()
	return p.consumer.Shutdown()
}

// A pull consumer of one topic.
type pullReceiver struct {
	consumer rocketmq.PullConsumer
	// By id, the queues from which messages have arrived.
	queues map[int]*primitive.MessageQueue
}

func newPullReceiver(r request) (client, error) {
	created, err := rocketmq.NewPullConsumer(consumerOptions(r)...)
	if err != nil {
		return nil, err
	}
	topic := r.Topics[0]
	p := &pullReceiver{created, map[int]*primitive.MessageQueue{}}
	if !r.IsAssigned {
		return p, errors.Join(created.Subscribe(topic, selectorOf(r)), created.Start())
	}
	// The client knows the queues of a topic only after it has started with that topic.
	if err := errors.Join(created.Assign(topic, nil), created.Start()); err != nil {
		return nil, err
	}
	queues, err := created.GetTopicRouteInfo(topic)
	return p, errors.Join(err, created.Assign(topic, queues))
}

func (p *pullReceiver) run(r request) (object, error) {
	ctx := context.Background()
	if r.Op == "seek" {
		p.consumer.SeekOffset(p.queues[r.QueueID], r.At)
		return nil, nil
	}
	messages := []object{}
	batch, err := p.consumer.Poll(ctx, takeWait)
	if consumer.IsNoNewMsgError(err) {
		return object{"messages": messages}, nil
	}
	if err != nil {
		return nil, err
	}
	p.queues[batch.GetMQ().QueueId] = batch.GetMQ()
	for _, message := range batch.GetMsgList() {
		messages = append(messages, describe(message))
	}
	p.consumer.ACK(ctx, batch, consumer.ConsumeSuccess)
	return object{"messages": messages}, nil
}

func (p *pullReceiver) close() error {
	return p.consumer.Shutdown()
}

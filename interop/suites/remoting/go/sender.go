package main

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

const timeout = time.Minute

type letter struct {
	Topic, Body, Tag, ShardingKey string
	Keys                          []string
	Properties                    map[string]string
	Repeat, DelayLevel            int
	Flag                          int32
	DeliverAt                     int64
}

// The Go client has separate producers for plain and for transactional messages.
type sender struct {
	plain         rocketmq.Producer
	transactional rocketmq.TransactionProducer
	isUndecided   bool
	roundRobin    producer.QueueSelector
	// The number of the queue, by message.
	selected sync.Map
}

func newSender(r request) (client, error) {
	s := &sender{isUndecided: r.IsUndecided, roundRobin: producer.NewRoundRobinQueueSelector()}
	options := func(suffix string) []producer.Option {
		return []producer.Option{
			producer.WithNameServer(strings.Split(r.Address, ";")),
			producer.WithGroupName(r.Group),
			producer.WithInstanceName(r.Name + suffix),
			producer.WithNamespace(r.Namespace),
			producer.WithCredentials(r.credentials()),
			producer.WithSendMsgTimeout(timeout),
			producer.WithQueueSelector(s),
			producer.WithTls(r.IsTLS),
		}
	}
	var plainErr, transactionalErr error
	s.plain, plainErr = rocketmq.NewProducer(append(options(""), producer.WithGroupName(r.Group+"-plain"))...)
	s.transactional, transactionalErr = rocketmq.NewTransactionProducer(s, options("-tx")...)
	if err := errors.Join(plainErr, transactionalErr); err != nil {
		return nil, err
	}
	return s, errors.Join(s.plain.Start(), s.transactional.Start())
}

func (s *sender) Select(m *primitive.Message, queues []*primitive.MessageQueue, lastBroker string) *primitive.MessageQueue {
	if number, ok := s.selected.Load(m); ok {
		return queues[number.(int)%len(queues)]
	}
	return s.roundRobin.Select(m, queues, lastBroker)
}

func (s *sender) run(r request) (object, error) {
	result, err := s.send(r)
	if err != nil || result == nil {
		return nil, err
	}
	status := "SEND_OK"
	if result.Status != primitive.SendOK {
		status = result.String()
	}
	return object{"status": status, "id": result.MsgID, "queueId": result.MessageQueue.QueueId, "offset": result.QueueOffset}, nil
}

func (s *sender) send(r request) (*primitive.SendResult, error) {
	ctx := context.Background()
	var messages []*primitive.Message
	for _, one := range r.Messages {
		messages = append(messages, one.build())
	}
	switch r.Mode {
	case "oneWay":
		return nil, s.plain.SendOneWay(ctx, messages...)
	case "async":
		return s.sendAsync(messages[0])
	case "transaction":
		result, err := s.transactional.SendMessageInTransaction(ctx, messages[0])
		if err != nil {
			return nil, err
		}
		return result.SendResult, nil
	case "selector":
		s.selected.Store(messages[0], r.Queue)
	}
	return s.plain.SendSync(ctx, messages...)
}

func (s *sender) sendAsync(message *primitive.Message) (result *primitive.SendResult, err error) {
	done := make(chan error, 1)
	callback := func(_ context.Context, sent *primitive.SendResult, err error) {
		result = sent
		done <- err
	}
	if err = s.plain.SendAsync(context.Background(), callback, message); err == nil {
		err = <-done
	}
	return result, err
}

func (l letter) build() *primitive.Message {
	message := primitive.NewMessage(l.Topic, []byte(strings.Repeat(l.Body, max(l.Repeat, 1))))
	message.Flag = l.Flag
	message.WithTag(l.Tag).WithKeys(l.Keys).WithShardingKey(l.ShardingKey)
	for name, value := range l.Properties {
		message.WithProperty(name, value)
	}
	if l.DelayLevel > 0 {
		message.WithDelayTimeLevel(l.DelayLevel)
	}
	if l.DeliverAt > 0 {
		message.WithDelayTimestamp(time.UnixMilli(l.DeliverAt))
	}
	return message
}

func (s *sender) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	return stateOf(m.GetProperty("outcome"))
}

func (s *sender) CheckLocalTransaction(m *primitive.MessageExt) primitive.LocalTransactionState {
	if s.isUndecided {
		return primitive.UnkonwnState
	}
	return stateOf(m.GetProperty("checked"))
}

func stateOf(outcome string) primitive.LocalTransactionState {
	switch outcome {
	case "commit":
		return primitive.CommitMessageState
	case "rollback":
		return primitive.RollbackMessageState
	}
	return primitive.UnkonwnState
}

func (s *sender) close() error {
	return errors.Join(s.plain.Shutdown(), s.transactional.Shutdown())
}

// Runs the requests of ../clients.ts with RocketMQ's Go client, in the line protocol of
// interop/src/harness-java.ts.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"sync"

	"github.com/apache/rocketmq-client-go/v2/primitive"
)

type request struct {
	ID                                         int
	Op, Name, Address, Group, Namespace        string
	AccessKey, Secret, Tags, SQL, From         string
	Mode                                       string
	Topics                                     []string
	IsTLS, IsUndecided, IsOrderly, IsBroadcast bool
	NeverFails, IsAssigned                     bool
	MaxRetries                                 *int32
	RetryLevel, Queue, QueueID                 int
	At                                         int64
	Messages                                   []letter
}

type object = map[string]any

type client interface {
	// Runs an operation that is specific to the kind of client.
	run(request) (object, error)
	close() error
}

var clients sync.Map

var constructors = map[string]func(request) (client, error){
	"producer": newSender,
	"push":     newPushReceiver,
	"pull":     newPullReceiver,
}

func (r request) credentials() primitive.Credentials {
	return primitive.Credentials{AccessKey: r.AccessKey, SecretKey: r.Secret}
}

func run(r request) (object, error) {
	if construct, ok := constructors[r.Op]; ok {
		created, err := construct(r)
		if err == nil {
			clients.Store(r.Name, created)
		}
		return nil, err
	}
	found, ok := clients.Load(r.Name)
	if !ok {
		return nil, fmt.Errorf("there is no client %s", r.Name)
	}
	if r.Op == "close" {
		clients.Delete(r.Name)
		return nil, found.(client).close()
	}
	return found.(client).run(r)
}

func respond(r request) {
	result, err := run(r)
	answer := object{"id": r.ID, "ok": result}
	if err != nil {
		answer["error"] = object{"type": "error", "message": err.Error(), "chain": err.Error()}
	}
	line, _ := json.Marshal(answer)
	fmt.Println(string(line))
}

func main() {
	fmt.Println(`{"ready":true}`)
	for requests := json.NewDecoder(bufio.NewReader(os.Stdin)); ; {
		var r request
		if err := requests.Decode(&r); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return
		}
		go respond(r)
	}
}

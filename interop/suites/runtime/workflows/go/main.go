// Runs the workflows and the JSON-line requests of the scenarios with Dapr's Go library for workflows.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/dapr/durabletask-go/api"
	"github.com/dapr/durabletask-go/workflow"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

type request struct {
	ID                 int
	Op, Instance, Name string
	Value              any
}

type object = map[string]any

func increment(ctx workflow.ActivityContext) (any, error) {
	var number int
	if err := ctx.GetInput(&number); err != nil || number < 0 {
		return nil, errors.New("négatif")
	}
	return number + 1, nil
}

func chain(ctx *workflow.WorkflowContext) (any, error) {
	var number, sum int
	ctx.GetInput(&number)
	if err := ctx.CallActivity(increment, workflow.WithActivityInput(number)).Await(&number); err != nil {
		return nil, err
	}
	var tasks []workflow.Task
	for i := range 3 {
		tasks = append(tasks, ctx.CallActivity(increment, workflow.WithActivityInput(number+i)))
	}
	for _, task := range tasks {
		task.Await(&number)
		sum += number
	}
	return sum, nil
}

func approval(ctx *workflow.WorkflowContext) (value any, err error) {
	ctx.CreateTimer(time.Second).Await(nil)
	err = ctx.WaitForExternalEvent("approved", time.Hour).Await(&value)
	return
}

func parent(ctx *workflow.WorkflowContext) (value any, err error) {
	err = ctx.CallChildWorkflow(approval, workflow.WithChildWorkflowInstanceID(ctx.ID()+"-child")).Await(&value)
	return
}

func counter(ctx *workflow.WorkflowContext) (any, error) {
	var total, number int
	ctx.GetInput(&total)
	err := ctx.WaitForExternalEvent("add", -1).Await(&number)
	if number >= 0 {
		ctx.ContinueAsNew(total+number, workflow.WithKeepUnprocessedEvents())
	}
	return total, err
}

func describe(state *workflow.WorkflowMetadata, err error) (any, error) {
	if errors.Is(err, api.ErrInstanceNotFound) {
		return object{"status": "ABSENT"}, nil
	}
	if err != nil {
		return nil, err
	}
	return object{"status": state.String(), "output": state.Output.GetValue() + state.FailureDetails.GetErrorMessage()}, nil
}

func run(ctx context.Context, client *workflow.Client, r request) (any, error) {
	switch r.Op {
	case "start":
		return client.ScheduleWorkflow(ctx, r.Name, workflow.WithInstanceID(r.Instance), workflow.WithInput(r.Value))
	case "get":
		return describe(client.FetchWorkflowMetadata(ctx, r.Instance, workflow.WithFetchPayloads(true)))
	case "wait":
		return describe(client.WaitForWorkflowCompletion(ctx, r.Instance, workflow.WithFetchPayloads(true)))
	case "raise":
		return nil, client.RaiseEvent(ctx, r.Instance, r.Name, workflow.WithEventPayload(r.Value))
	case "suspend":
		return nil, client.SuspendWorkflow(ctx, r.Instance, "")
	case "resume":
		return nil, client.ResumeWorkflow(ctx, r.Instance, "")
	case "terminate":
		return nil, client.TerminateWorkflow(ctx, r.Instance, workflow.WithOutput(r.Value), workflow.WithRecursiveTerminate(true))
	}
	return nil, client.PurgeWorkflowState(ctx, r.Instance, workflow.WithRecursivePurge(true))
}

func main() {
	ctx := context.Background()
	connection, err := grpc.NewClient("127.0.0.1:"+os.Getenv("DAPR_GRPC_PORT"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	registry := workflow.NewRegistry()
	registry.AddActivity(increment)
	for _, one := range []workflow.Workflow{chain, approval, parent, counter} {
		registry.AddWorkflow(one)
	}
	client := workflow.NewClient(connection)
	if err := client.StartWorker(ctx, registry); err != nil {
		log.Fatal(err)
	}
	fmt.Println(`{"ready":true}`)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var r request
		json.Unmarshal(lines.Bytes(), &r)
		value, err := run(ctx, client, r)
		answer := object{"id": r.ID, "ok": object{"value": value}}
		if err != nil {
			answer = object{"id": r.ID, "error": object{"type": "Error", "message": err.Error(), "chain": err.Error()}}
		}
		json.NewEncoder(os.Stdout).Encode(answer)
	}
}

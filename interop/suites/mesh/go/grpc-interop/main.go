// Runs grpc-go's interop server, or one of its interop functions as a client.
//
//	grpc-interop server               prints its port, and serves until stdin ends
//	grpc-interop list                 prints the names of the functions
//	grpc-interop client ADDRESS NAME  exits with 0 if the function passes
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"os"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"
)

// A function that fails ends the process.
type check func(context.Context, *grpc.ClientConn)

func onTestService(run func(context.Context, pb.TestServiceClient, ...grpc.CallOption)) check {
	return func(ctx context.Context, connection *grpc.ClientConn) {
		run(ctx, pb.NewTestServiceClient(connection))
	}
}

// The other functions need Google's credentials or a load balancer.
var checks = map[string]check{
	"empty_unary":                 onTestService(interop.DoEmptyUnaryCall),
	"large_unary":                 onTestService(interop.DoLargeUnaryCall),
	"client_streaming":            onTestService(interop.DoClientStreaming),
	"server_streaming":            onTestService(interop.DoServerStreaming),
	"ping_pong":                   onTestService(interop.DoPingPong),
	"empty_stream":                onTestService(interop.DoEmptyStream),
	"timeout_on_sleeping_server":  onTestService(interop.DoTimeoutOnSleepingServer),
	"cancel_after_begin":          onTestService(interop.DoCancelAfterBegin),
	"cancel_after_first_response": onTestService(interop.DoCancelAfterFirstResponse),
	"status_code_and_message":     onTestService(interop.DoStatusCodeAndMessage),
	"special_status_message":      onTestService(interop.DoSpecialStatusMessage),
	"custom_metadata":             onTestService(interop.DoCustomMetadata),
	"unimplemented_method":        interop.DoUnimplementedMethod,
	"unimplemented_service": func(ctx context.Context, connection *grpc.ClientConn) {
		interop.DoUnimplementedService(ctx, pb.NewUnimplementedServiceClient(connection))
	},
}

func serve() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterTestServiceServer(server, interop.NewTestServer())
	go server.Serve(listener)
	fmt.Println(listener.Addr().(*net.TCPAddr).Port, grpc.Version)
	io.Copy(io.Discard, os.Stdin)
}

func call(address string, run check) {
	plaintext := grpc.WithTransportCredentials(insecure.NewCredentials())
	connection, err := grpc.NewClient("passthrough:///"+address, plaintext, grpc.WithNoProxy())
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	run(context.Background(), connection)
}

func main() {
	switch words := os.Args[1:]; {
	case slices.Equal(words, []string{"server"}):
		serve()
	case slices.Equal(words, []string{"list"}):
		for _, name := range slices.Sorted(maps.Keys(checks)) {
			fmt.Println(name)
		}
	case len(words) == 3 && words[0] == "client" && checks[words[2]] != nil:
		call(words[1], checks[words[2]])
	default:
		log.Fatal("usage: grpc-interop server | list | client ADDRESS NAME")
	}
}

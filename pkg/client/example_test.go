package client_test

import (
	"context"
	"errors"
	"fmt"

	"likectl/pkg/client"
	"likectl/pkg/likes"
)

func ExampleOpen() {
	ctx := context.Background()
	server, token := exampleServer(42) // in life: likectl serve, likectl token --user 42
	defer server.Close()

	cfg := client.Default(server.URL, client.Static(token))
	cfg.User = 42
	c, err := client.Open(ctx, cfg)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()

	item := likes.Item{Type: 1, ID: 7} // post 7
	edge := likes.Edge{Counter: likes.Likes, Item: item, User: 42}
	r := c.Apply(ctx, []likes.Mutation{{Op: likes.Set, Edge: edge}})[0]
	if e, ok := errors.AsType[*client.Error](r.Err); ok {
		fmt.Println("try again in", e.RetryAfter)
		return
	}
	fmt.Println(r.Outcome, r.Count.N)

	// The version makes the read include the like, whichever instance answers.
	n := c.Counts(ctx, likes.Likes, []likes.Item{item}, []likes.Version{r.Version})[0]
	fmt.Println(n.N, c.Contract().Name)
	// Output:
	// changed 1
	// 1 a map and a mutex
}

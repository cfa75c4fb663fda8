// The Go code of docs/using/first-program.md. It needs the nodes of `make cluster`, and keeps
// writing while you kill one of them.
package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	// begin connect
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379"})
	if err := client.Set(ctx, "greeting", "hello", 0).Err(); err != nil {
		panic(err)
	}
	fmt.Println(client.Get(ctx, "greeting").Val())
	// end connect
	client.Close()

	// begin failover
	client = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster",
		SentinelAddrs: []string{"127.0.0.1:6379", "127.0.0.1:6380", "127.0.0.1:6381"}})
	// end failover

	for ; ; time.Sleep(500 * time.Millisecond) {
		fmt.Println(client.Set(ctx, "greeting", "hello", 0))
	}
}

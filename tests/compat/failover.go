// node_failover.js for go-redis: failover go-cluster|go-sentinel WRITES PORT...
package main

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"gopkg.in/redis.v5"
)

const (
	host  = "127.0.0.1"
	limit = 30 * time.Second
)

func connect(kind string, addresses []string) redis.Cmdable {
	if kind == "go-cluster" {
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses})
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "orders", SentinelAddrs: addresses})
}

func main() {
	kind := os.Args[1]
	writes, err := strconv.Atoi(os.Args[2])
	if err != nil {
		panic(err)
	}
	addresses := []string{}
	for _, port := range os.Args[3:] {
		addresses = append(addresses, host+":"+port)
	}
	client := connect(kind, addresses)
	errors := 0
	longest := time.Duration(0)
	last := time.Now()
	for i := 0; i < 2*writes; i++ {
		if i == writes {
			fmt.Println("kill")
		}
		for {
			err := client.Set(fmt.Sprintf("%s:%d", kind, i), i, 0).Err()
			if err == nil {
				break
			}
			errors++
			if time.Since(last) > limit {
				panic(err)
			}
			time.Sleep(20 * time.Millisecond)
		}
		if gap := time.Since(last); gap > longest {
			longest = gap
		}
		last = time.Now()
	}
	fmt.Printf(`{"written": %d, "errors": %d, "longestMs": %d}`+"\n", 2*writes, errors, longest.Milliseconds())
}

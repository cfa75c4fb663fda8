// etcdload drives etcd's v3 API as load.cc drives servers that speak RESP: clients in a closed loop,
// random keys, one request of each under way.
//
//	etcdload -endpoint 127.0.0.1:2379 -op put -clients 50 -seconds 4 -size 64 -keys 1000000
//
// -op is put, get (linearizable), mix (one put in ten requests, and otherwise gets) or fill (every
// key once, in transactions). Prints what load.cc does.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"sort"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

var (
	endpoint = flag.String("endpoint", "127.0.0.1:2379", "address of one member")
	op       = flag.String("op", "put", "put, get, mix or fill")
	clients  = flag.Int("clients", 50, "requests under way")
	conns    = flag.Int("conns", 10, "connections that the clients share")
	seconds  = flag.Float64("seconds", 4, "how long to run")
	size     = flag.Int("size", 64, "bytes of a value")
	keys     = flag.Int("keys", 1000000, "key space")
)

const (
	fillBatch      = 100 // etcd takes 128 operations in a transaction
	requestTimeout = 20 * time.Second
)

func key(i int) string { return fmt.Sprintf("key:%012d", i) }

func value(rng *rand.Rand) string {
	b := make([]byte, *size)
	for i := range b {
		b[i] = byte('a' + rng.Intn(26))
	}
	return string(b)
}

func dial(count int) []*clientv3.Client {
	pool := make([]*clientv3.Client, count)
	for i := range pool {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}, DialTimeout: 5 * time.Second})
		if err != nil {
			log.Fatal(err)
		}
		pool[i] = c
	}
	return pool
}

// together runs one function for each client and waits for all of them.
func together(pool []*clientv3.Client, run func(worker int, kv clientv3.KV, rng *rand.Rand)) {
	var wg sync.WaitGroup
	for w := 0; w < *clients; w++ {
		wg.Add(1)
		go func(w int) {
			defer wg.Done()
			run(w, pool[w%len(pool)].KV, rand.New(rand.NewSource(time.Now().UnixNano()+int64(w))))
		}(w)
	}
	wg.Wait()
}

func fill(pool []*clientv3.Client) {
	together(pool, func(worker int, kv clientv3.KV, rng *rand.Rand) {
		for first := worker * fillBatch; first < *keys; first += *clients * fillBatch {
			var ops []clientv3.Op
			for i := first; i < first+fillBatch && i < *keys; i++ {
				ops = append(ops, clientv3.OpPut(key(i), value(rng)))
			}
			if _, err := kv.Txn(context.Background()).Then(ops...).Commit(); err != nil {
				log.Fatal(err)
			}
		}
	})
}

// load returns every request's latency, sorted, and how many gets found nothing.
func load(pool []*clientv3.Client, deadline time.Time) ([]time.Duration, int) {
	latencies := make([][]time.Duration, *clients)
	nulls := make([]int, *clients)
	together(pool, func(worker int, kv clientv3.KV, rng *rand.Rand) {
		val := value(rng)
		for before := time.Now(); before.Before(deadline); before = time.Now() {
			ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
			var err error
			if *op == "put" || (*op == "mix" && rng.Intn(10) == 0) {
				_, err = kv.Put(ctx, key(rng.Intn(*keys)), val)
			} else {
				var got *clientv3.GetResponse
				got, err = kv.Get(ctx, key(rng.Intn(*keys)))
				if err == nil && got.Count == 0 {
					nulls[worker]++
				}
			}
			cancel()
			if err != nil {
				log.Fatal(err)
			}
			latencies[worker] = append(latencies[worker], time.Since(before))
		}
	})
	var all []time.Duration
	missing := 0
	for w := range latencies {
		all = append(all, latencies[w]...)
		missing += nulls[w]
	}
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	return all, missing
}

func main() {
	flag.Parse()
	if *conns > *clients {
		*conns = *clients
	}
	pool := dial(*conns)
	if *op == "fill" {
		fill(pool)
		fmt.Println("{}")
		return
	}
	start := time.Now()
	latencies, nulls := load(pool, start.Add(time.Duration(*seconds*float64(time.Second))))
	elapsed := time.Since(start).Seconds()
	if len(latencies) == 0 {
		log.Fatal("no request has ended")
	}
	at := func(part float64) float64 { return float64(latencies[int(part*float64(len(latencies)-1))]) / 1e6 }
	fmt.Printf("{\"seconds\": %.6f, \"replies\": %d, \"nulls\": %d, \"p50_ms\": %.4f, \"p99_ms\": %.4f, "+
		"\"p999_ms\": %.4f, \"max_ms\": %.4f}\n", elapsed, len(latencies), nulls, at(0.5), at(0.99), at(0.999), at(1))
}

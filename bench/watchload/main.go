// watchload measures the time from sending a write until each watcher of its key has decoded the
// event: server-sent events for metaStore, the v3 watch API for etcd. Prints one line of JSON.
//
//	watchload -system metastore -endpoints 127.0.0.1:12380,127.0.0.1:22380 -watchers 1000 -keys 1
//
// Watchers are spread over the endpoints and keys. Writes go to the first endpoint.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net/http"
	"sort"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
)

var (
	system    = flag.String("system", "metastore", "metastore or etcd")
	endpoints = flag.String("endpoints", "127.0.0.1:12380", "addresses of the members")
	watchers  = flag.Int("watchers", 1000, "number of watchers; a multiple of -keys")
	keys      = flag.Int("keys", 1, "number of keys")
	writes    = flag.Int("writes", 100, "number of writes")
	rate      = flag.Int("rate", 10, "writes per second")
	shared    = flag.Bool("shared", false, "etcd: one connection per member instead of per watcher")
)

type store interface {
	put(key, value string)
	// watch returns when the watch is established.
	watch(endpoint, key string, receive func(value string))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

type metastore struct{ leader string }

func request(method, url, body string) *http.Response {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	check(err)
	response, err := http.DefaultClient.Do(req)
	check(err)
	if response.StatusCode >= 300 {
		log.Fatalf("%s %s: %s", method, url, response.Status)
	}
	return response
}

func (m metastore) put(key, value string) {
	check(request("PUT", "http://"+m.leader+"/-/keys/"+key, value).Body.Close())
}

func (metastore) watch(endpoint, key string, receive func(string)) {
	lines := bufio.NewScanner(request("GET", "http://"+endpoint+"/-/keys/"+key+"?watch", "").Body)
	go func() {
		for field := []byte("data: "); lines.Scan(); {
			if bytes.HasPrefix(lines.Bytes(), field) {
				var change struct{ Value string }
				check(json.Unmarshal(lines.Bytes()[len(field):], &change))
				receive(change.Value)
			}
		}
	}()
}

type etcd struct {
	writer  *clientv3.Client
	clients map[string]*clientv3.Client
}

func dial(endpoint string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	check(err)
	return client
}

func (e etcd) put(key, value string) {
	_, err := e.writer.Put(context.Background(), key, value)
	check(err)
}

func (e etcd) watch(endpoint, key string, receive func(string)) {
	if e.clients[endpoint] == nil || !*shared {
		e.clients[endpoint] = dial(endpoint)
	}
	responses := e.clients[endpoint].Watch(context.Background(), key, clientv3.WithCreatedNotify())
	<-responses
	go func() {
		for response := range responses {
			for _, event := range response.Events {
				receive(string(event.Kv.Value))
			}
		}
	}()
}

func main() {
	flag.Parse()
	members := strings.Split(*endpoints, ",")
	var target store = metastore{members[0]}
	if *system == "etcd" {
		target = etcd{dial(members[0]), map[string]*clientv3.Client{}}
	}
	key := func(i int) string { return fmt.Sprintf("watched:%d", i%*keys) }
	start := time.Now()
	latencies := make([]float64, *writes*(*watchers / *keys))
	delivered := make(chan time.Duration, len(latencies))
	for i := 0; i < *watchers; i++ {
		target.watch(members[i%len(members)], key(i), func(value string) {
			sent, err := strconv.ParseInt(value, 10, 64)
			check(err)
			delivered <- time.Since(start) - time.Duration(sent)
		})
	}
	target.put("warm-up", "")
	time.Sleep(300 * time.Millisecond)
	ticks := time.Tick(time.Second / time.Duration(*rate))
	for i := 0; i < *writes; i++ {
		<-ticks
		target.put(key(i), fmt.Sprintf("%064d", time.Since(start)))
	}
	time.Sleep(200 * time.Millisecond)
	timeout := time.After(20 * time.Second)
	for i := range latencies {
		select {
		case latency := <-delivered:
			latencies[i] = latency.Seconds() * 1000
		case <-timeout:
			log.Fatalf("only %d of %d events arrived", i, len(latencies))
		}
	}
	sort.Float64s(latencies)
	fmt.Printf("{\"events\": %d, \"p50_ms\": %.3f, \"p99_ms\": %.3f}\n", len(latencies),
		latencies[len(latencies)/2], latencies[len(latencies)*99/100])
}

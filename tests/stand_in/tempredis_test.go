// Starts a server with tempredis, which looks for redis-server in PATH.
package standin

import (
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stvp/tempredis"
)

func TestAServerOnAUnixSocket(t *testing.T) {
	server, err := tempredis.Start(tempredis.Config{"databases": "8"})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Term()
	conn, err := redis.Dial("unix", server.Socket())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if info, _ := redis.String(conn.Do("INFO", "server")); !strings.Contains(info, "metastore") {
		t.Fatalf("another server answers: %s", info)
	}
	if count, err := redis.Int(conn.Do("INCR", "count")); count != 1 {
		t.Fatal(count, err)
	}
}

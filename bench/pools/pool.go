// Writes through pgx's pool; see bench/lib/BenchPools.pm.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v4/pgxpool"
)

const tcpUserTimeout = 18 // TCP_USER_TIMEOUT of <linux/tcp.h>

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// dialer follows the note that "patroni_ctl dsn --driver pgx" prints.
func dialer(note string) *net.Dialer {
	setting := func(name string) string {
		return regexp.MustCompile(name + `=(\w+)`).FindStringSubmatch(note)[1]
	}
	result := &net.Dialer{
		Timeout:   must(time.ParseDuration(setting("Timeout"))),
		KeepAlive: must(time.ParseDuration(setting("KeepAlive"))),
	}
	if strings.Contains(note, "TCP_USER_TIMEOUT") {
		timeoutMs := must(strconv.Atoi(setting("TCP_USER_TIMEOUT")))
		result.Control = func(_, _ string, socket syscall.RawConn) error {
			return socket.Control(func(fd uintptr) {
				must(0, syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, timeoutMs))
			})
		}
	}
	return result
}

func write(route, conninfo, note, statement string, pause time.Duration) {
	config := must(pgxpool.ParseConfig(conninfo))
	if note != "" {
		config.ConnConfig.DialFunc = dialer(note).DialContext
	}
	pool := must(pgxpool.ConnectConfig(context.Background(), config))
	for {
		var outcome string
		if err := pool.QueryRow(context.Background(), statement).Scan(&outcome); err != nil {
			outcome = fmt.Sprintf("error %q", err)
		}
		fmt.Println(route, time.Now().UnixMilli(), outcome)
		time.Sleep(pause)
	}
}

func main() {
	pause := must(time.ParseDuration(os.Args[2] + "ms"))
	for i := 3; i < len(os.Args); i += 3 {
		go write(os.Args[i], os.Args[i+1], os.Args[i+2], os.Args[1], pause)
	}
	select {}
}

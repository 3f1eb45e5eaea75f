package orders

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// broker is the line of JSON that `cmq-broker --ephemeral` prints.
type broker struct {
	URL, AdminURL string
	Env           map[string]string
}

// startBroker starts a broker that ends with the test. A failed test shows its log.
func startBroker(t *testing.T, flags ...string) (started broker) {
	t.Helper()
	command := exec.Command("cmq-broker", append(flags, "--ephemeral", "--clock=manual")...)
	var log strings.Builder
	command.Stderr = &log
	stdin, err := command.StdinPipe()
	check(t, err)
	stdout, err := command.StdoutPipe()
	check(t, err)
	check(t, command.Start())
	t.Cleanup(func() {
		stdin.Close()
		if err := command.Wait(); err != nil || t.Failed() {
			t.Errorf("the broker's log:\n%s", &log)
		}
	})
	check(t, json.NewDecoder(stdout).Decode(&started))
	return started
}

// advance returns when all that became due has happened.
func (b broker) advance(t *testing.T, by time.Duration) {
	t.Helper()
	url := fmt.Sprintf("%s/api/v1/clock?advance=%dms", b.AdminURL, by.Milliseconds())
	request, err := http.NewRequest("POST", url, nil)
	check(t, err)
	request.Header.Set("X-Requested-By", "test")
	response, err := http.DefaultClient.Do(request)
	check(t, err)
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		t.Fatalf("%s", body)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

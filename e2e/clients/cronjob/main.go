// Command cronjob prints generated cron expressions with their ticks, as the parser of Kubernetes CronJobs computes them.
// A test of the broker compares its own ticks with that table. To write the table again:
//
//	go run . > ../../../broker/service/queues/src/schedules/cron/cronjob.txt
package main

import (
	"flag"
	"fmt"
	"math/rand"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

const ticks = 40

type field struct {
	min, max int
	names    []string
}

var (
	minute  = field{0, 59, nil}
	hour    = field{0, 23, nil}
	day     = field{1, 31, nil}
	month   = field{1, 12, strings.Fields("JAN feb Mar APR MAY JUN JUL AUG SEP OCT NOV DEC")}
	weekday = field{0, 6, strings.Fields("SUN mon Tue WED THU FRI SAT")}
	random  = rand.New(rand.NewSource(1))
)

func oneOf(choices ...string) string {
	return choices[random.Intn(len(choices))]
}

func (f field) value() string {
	offset := random.Intn(f.max - f.min + 1)
	if f.names != nil && random.Intn(2) == 0 {
		return f.names[offset]
	}
	return oneOf("", "", "", "0") + strconv.Itoa(f.min+offset)
}

func (f field) entry() string {
	span := oneOf("*", "?", f.value(), f.value(), f.value()+"-"+f.value(), f.value()+"-"+f.value())
	return span + oneOf("", "", "", "/1", "/"+strconv.Itoa(2+random.Intn(f.max+2)))
}

func (f field) list() string {
	list := f.entry()
	for random.Intn(4) == 0 {
		list += "," + f.entry()
	}
	return list
}

// Most expressions have a fixed time, so that their ticks reach over many days.
func expression() string {
	times := oneOf("0 9", "30 0", minute.list()+" "+hour.list())
	return strings.Join([]string{times, day.list(), oneOf("*", month.list()), weekday.list()}, " ")
}

// printRow prints the first and the last tick. It skips what a CronJob refuses, and what stops firing.
func printRow(text string) bool {
	schedule, err := cron.ParseStandard(text)
	if err != nil {
		return false
	}
	first := schedule.Next(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	last := first
	for n := 1; n < ticks && !last.IsZero(); n++ {
		last = schedule.Next(last)
	}
	if last.IsZero() {
		return false
	}
	fmt.Println(text, "|", first.Format(time.RFC3339), last.Format(time.RFC3339))
	return true
}

func main() {
	count := flag.Int("count", 300, "how many expressions to generate")
	flag.Parse()
	fmt.Printf("# Written by e2e/clients/cronjob: an expression, and its ticks number 1 and %d after 2030 began.\n", ticks)
	for _, text := range []string{
		"@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly",
		"0 9 1 * */1", "0 0 */1 * MON", "0 0 1 * */01", "0 0 1, * ,MON,,TUE", "0 0 *-5 * MON", "0 0 * * 00-SUN",
	} {
		printRow(text)
	}
	for printed := 0; printed < *count; {
		if printRow(expression()) {
			printed++
		}
	}
}

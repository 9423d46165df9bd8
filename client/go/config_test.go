package lockd

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestInvalidConfigs(t *testing.T) {
	short := filepath.Join(t.TempDir(), "short")
	expect(t, os.WriteFile(short, []byte("secret"), 0o600))
	for text, config := range map[string]Config{
		"not 10ns":           {TTL: 10},
		"Config.Timeout":     {Timeout: -time.Second},
		"Config.Grace":       {Grace: 3},
		"not 257":            {Owner: strings.Repeat("o", 257)},
		"must not be empty":  {Endpoints: []string{""}},
		`"http://a"`:         {Endpoints: []string{"http://a"}},
		`"a:70000"`:          {Endpoints: []string{"b", "a:70000"}},
		`"::1"`:              {Endpoints: []string{"::1"}},
		`"[a:]"`:             {Endpoints: []string{"[a:]"}},
		"needs TLS":          {TokenFile: short},
		"needs its cert":     {CAFile: short, KeyFile: short},
		"cannot be combined": {TLS: &tls.Config{}, CAFile: short},
		"no such file":       {CAFile: short + "er"},
		"no PEM certificate": {CAFile: short},
		"16 to 256":          {TLS: &tls.Config{}, TokenFile: short},
	} {
		expectText(t, errorOf(New(config)), ErrInvalid, text)
	}
}

func TestEndpointsFollowTheCommonGrammar(t *testing.T) {
	table, err := os.ReadFile("../../tests/testdata/setting_cases.txt")
	expect(t, err)
	cases := regexp.MustCompile(`(?m)^(?:endpoints|addresses|ports) \| "(.*)" \| (.*)$`).FindAllStringSubmatch(string(table), -1)
	if len(cases) == 0 {
		t.Fatal("the table has no cases")
	}
	for _, row := range cases {
		config, result := Config{Endpoints: []string{row[1]}}, "refused"
		if config.complete() == nil {
			result = strings.Join(config.Endpoints, ",")
		}
		if result != row[2] {
			t.Errorf("got %s for %s", result, row[0])
		}
	}
}

func TestEndpointsFromTheEnvironment(t *testing.T) {
	for text, wanted := range map[string]string{"a, b:1,[::1],a:7420": "[a:7420 b:1 [::1]:7420]", " , ": "[127.0.0.1:7420]"} {
		t.Setenv("LOCKD_ENDPOINTS", text)
		var config Config
		expect(t, config.complete())
		if list := fmt.Sprint(config.Endpoints); list != wanted {
			t.Error(list)
		}
	}
}

func TestCredentialFallsBack(t *testing.T) {
	path, warnings := filepath.Join(t.TempDir(), "token"), make(chan string, 10)
	write := func(text string) { expect(t, os.WriteFile(path, []byte(strings.Repeat(text, 16)+"\n"), 0o600)) }
	write("1")
	config := &Config{Logf: func(format string, args ...any) { warnings <- fmt.Sprintf(format, args...) }}
	token, err := newCredential(config, "token file", parseToken, path)
	expect(t, err)
	choose := func(node string, wanted byte) *version {
		t.Helper()
		v := token.choose(node, false)
		if got := v.value.([]byte); got[0] != wanted || len(got) != 16 {
			t.Fatalf("got %q for node %s", got, node)
		}
		return v
	}
	expectWarning := func(text string) {
		t.Helper()
		if warning := receive(t, warnings); !strings.Contains(warning, text) {
			t.Error(warning)
		}
	}

	write("")
	choose("a", '1')
	expectWarning("cannot reload")
	write("2")
	choose("a", '2').refuse("a", os.ErrPermission, false)
	expectWarning("falls back")
	choose("b", '2')
	choose("a", '1').refuse("a", os.ErrPermission, false)
	choose("a", '2').accept()
	choose("a", '2').refuse("a", os.ErrPermission, false)
	choose("a", '2')
}

func TestWarningsThatASpareHasSwallowedAppearAtTheNextDial(t *testing.T) {
	path, warnings := filepath.Join(t.TempDir(), "token"), make(chan string, 10)
	write := func(text string) { expect(t, os.WriteFile(path, []byte(strings.Repeat(text, 16)), 0o600)) }
	write("1")
	config := &Config{Logf: func(format string, args ...any) { warnings <- fmt.Sprintf(format, args...) }}
	token, err := newCredential(config, "token file", parseToken, path)
	expect(t, err)
	expectAtNextDial := func(text string) {
		t.Helper()
		if token.choose("a", true) != token.working || token.loadError != "" || token.newest.isReported {
			t.Fatal("a spare has warned, or does not fall back")
		}
		token.choose("a", false)
		if warning := receive(t, warnings); !strings.Contains(warning, text) {
			t.Error(warning)
		}
	}

	write("")
	expectAtNextDial("cannot reload")
	write("2")
	token.choose("a", true).refuse("a", os.ErrPermission, true)
	expectAtNextDial("falls back to the previous one: a: permission denied")
}

func TestSleepCounterCountsOnlyForwardJumps(t *testing.T) {
	var counter sleepCounter
	for _, step := range [][3]time.Duration{{1, 1, 1}, {2, 62, 62}, {3, 63, 63}, {4, -100, 64}, {5, -99, 65}, {6, -88, 76}} {
		got := counter.read(func() (_, _ time.Duration) { return step[0] * time.Second, step[1] * time.Second })
		if got != step[2]*time.Second {
			t.Errorf("got %v for %d", got, step)
		}
	}
}

func TestLeaseClockKeepsPaceWithTheMonotonicClock(t *testing.T) {
	outer := time.Now()
	start := leaseClock()
	time.Sleep(100 * time.Millisecond)
	if passed := leaseClock() - start; passed < 85*time.Millisecond || passed > time.Since(outer)*115/100 {
		t.Errorf("%v have passed, of %v", passed, time.Since(outer))
	}
}

package lockd_test

import (
	"context"
	"fmt"
	"log"

	"lockd"
)

// To try this example, run lockd without flags, or set LOCKD_ENDPOINTS.
func Example() {
	client, err := lockd.New(lockd.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = client.Do(context.Background(), "invoices", func(ctx context.Context, lock *lockd.Lock) error {
		fmt.Println("locked with token", lock.Token())
		return ctx.Err() // ctx is cancelled if the lock is lost
	})
	if err != nil {
		log.Print(err)
	}
}

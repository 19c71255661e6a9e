// The command that the suite runs in the pods of a real cluster. It knows nothing of the mesh.
package main

import (
	"cmp"
	"log"
	"net"
	"os"

	"grapevine.dev/conformance/echo"
)

func main() {
	call, err := echo.ReadCall(os.Args)
	if err == nil {
		err = call.Send(net.JoinHostPort(call.URL.Hostname(), cmp.Or(call.URL.Port(), "80")), os.Stdout)
	}
	if err != nil {
		log.Fatal(err)
	}
}

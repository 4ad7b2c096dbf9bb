package main

import (
	"fmt"
	"net"
	"os"
)

func main() {
	lines := make(chan string)
	for _, name := range os.Args[1:] {
		go func(name string) {
			addresses, _ := net.LookupHost(name)
			lines <- name + " " + append(addresses, "none")[0]
		}(name)
	}
	for range os.Args[1:] {
		fmt.Println(<-lines)
	}
}

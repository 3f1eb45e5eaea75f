// Command health prints what Argo CD and Flux make of Kubernetes objects, as one line of JSON for each.
//
//	health SCRIPT.lua OBJECT.json...
package main

import (
	"encoding/json"
	"errors"
	"log"
	"os"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	lua "github.com/yuin/gopher-lua"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	luajson "layeh.com/gopher-json"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: health SCRIPT.lua OBJECT.json...")
	}
	for _, path := range os.Args[2:] {
		if err := assess(os.Args[1], path); err != nil {
			log.Fatalf("%s: %v", path, err)
		}
	}
}

func assess(script, path string) error {
	object, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	argo, message, err := argoHealth(script, object)
	if err != nil {
		return err
	}
	var resource unstructured.Unstructured
	if err := resource.UnmarshalJSON(object); err != nil {
		return err
	}
	flux, err := status.Compute(&resource)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(map[string]string{"argo": argo, "message": message, "flux": flux.Status.String()})
}

// argoHealth runs a health check in the interpreter of Argo CD, which withholds most Lua libraries from it.
func argoHealth(script string, object []byte) (health, message string, err error) {
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	state.Push(state.NewFunction(lua.OpenBase))
	state.Call(0, 0)
	value, err := luajson.Decode(state, object)
	if err != nil {
		return "", "", err
	}
	state.SetGlobal("obj", value)
	if err := state.DoFile(script); err != nil {
		return "", "", err
	}
	result, ok := state.Get(-1).(*lua.LTable)
	if !ok {
		return "", "", errors.New("the script returned no table")
	}
	return lua.LVAsString(result.RawGetString("status")), lua.LVAsString(result.RawGetString("message")), nil
}

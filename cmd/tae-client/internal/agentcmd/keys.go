package agentcmd

import (
	"fmt"
	"strings"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/agent"
)

// parseKeys reads the values of --key-keysets and --move-on-rewrap.
func parseKeys(lists, moving []string) (map[string]agent.Key, error) {
	keys := map[string]agent.Key{}
	for _, text := range lists {
		name, list, found := strings.Cut(text, "=")
		if !found {
			return nil, fmt.Errorf("--key-keysets %q: write NAME=KEYSET[,KEYSET...], with the keyset that encrypts first", text)
		}
		var keysets app.KeysetList
		if err := keysets.Set(list); err != nil {
			return nil, fmt.Errorf("--key-keysets %q: %w", text, err)
		}
		if _, repeated := keys[name]; repeated {
			return nil, fmt.Errorf("--key-keysets names the key %q twice; list all its keysets in one flag", name)
		}
		keys[name] = agent.Key{Keyset: keysets[0], AlsoDecrypt: keysets[1:]}
	}
	for _, name := range app.TrimNames(moving) {
		key := keys[name]
		if len(key.AlsoDecrypt) == 0 {
			return nil, fmt.Errorf("--move-on-rewrap %q needs --key-keysets %[1]s=NEW,OLD", name)
		}
		key.MoveOnRewrap = true
		keys[name] = key
	}
	return keys, nil
}

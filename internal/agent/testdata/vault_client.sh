# Uses transit as an operator would, and prints what must not depend on the server.
set -euo pipefail
derived=$1
vault status | awk '/^Sealed/ { print $2 }'
vault token lookup | awk '/^renewable/ { print $2 }'
vault token renew | awk '/^token_renewable/ { print $2 }'
vault secrets list | awk '/^transit/ { print $1, $2 }'
vault list transit/keys | grep -x default
vault write -f -field=name transit/keys/default
sealed=$(echo pallets | base64 | vault write -field=ciphertext transit/encrypt/"$derived" plaintext=- context=YQ==)
echo "$sealed" | vault write -field=plaintext transit/decrypt/"$derived" ciphertext=- context=YQ==

# Vault Agent takes its token from a file, and renders a decrypted value.
printf %s "$VAULT_TOKEN" >"$HOME/token"
cat >"$HOME/agent.hcl" <<END
auto_auth {
  method "token_file" { config = { token_file_path = "$HOME/token" } }
}
template {
  destination = "$HOME/rendered"
  contents    = "{{ with secret \"transit/decrypt/$derived\" \"ciphertext=$sealed\" \"context=YQ==\" }}{{ .Data.plaintext }}{{ end }}"
}
END
timeout 60 vault agent -config "$HOME/agent.hcl" -exit-after-auth >&2
cat "$HOME/rendered"

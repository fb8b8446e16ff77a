"""Prints the input of `settee apply -` for the environment that `-D env=NAME` names."""
import environments
import manifests
import policy
import shop

_name = option("env", required=True)
assert _name in environments.byName, "env must be one of ${[name for name in environments.byName]}"
_environment = environments.byName[_name]

manifests.yaml_stream([policy.enforce(shop.describe(_environment), _environment.isProduction)])

version: 2
updates:
  - package-ecosystem: gomod
    directories: ["/", "/internal/testing/interop", "/.ci/tools"]
    schedule:
      interval: monthly
    groups:
      modules:
        patterns: ["*"]
      security:
        applies-to: security-updates
        patterns: ["*"]
    ignore:
      # 0.38 needs Go 1.27.
      - dependency-name: k8s.io/kms
        versions: [">= 0.38.0"]
      # 1.1 adds [=true|false] to every switch in the help.
      - dependency-name: github.com/spf13/pflag
        versions: [">= 1.1.0"]
      # 0.70 removes two options. Only an example needs this module, but programs that require tae get our version.
      - dependency-name: go.opentelemetry.io/otel/exporters/prometheus
        versions: [">= 0.70.0"]
      # The exported API has types of kyber v3.
      - dependency-name: go.dedis.ch/kyber/*
        update-types: ["version-update:semver-major"]

  - package-ecosystem: github-actions
    directory: "/"
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]

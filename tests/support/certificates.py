"""Makes self-signed TLS certificates with openssl."""

import subprocess

ED25519 = ("ed25519",)
P256 = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")


def self_signed(directory, *options, name="node", kind=ED25519, alt_names=None):
    """Writes a certificate and its key into the directory, and returns their paths as str."""
    certificate, key = str(directory / "certificate"), str(directory / "key")
    extension = ["-addext", f"subjectAltName={alt_names}"] if alt_names else []
    subprocess.run(["openssl", "req", "-x509", "-newkey", *kind, "-nodes", "-subj", f"/CN={name}",
                    "-out", certificate, "-keyout", key, *extension, *options],
                   check=True, capture_output=True)
    return certificate, key

# A real forward proxy, in the package that has no service, and AWS's own signer to check signatures with.
PACKAGES += tinyproxy-bin python3-botocore

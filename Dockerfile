# The command and the Python package, from the wheels in dist/:
#
#   scripts/dist.sh && docker build --tag hcddl .
#   docker run --rm --volume "$PWD:/project" hcddl sim scenario.yml --out run
FROM python:3.12-slim

RUN apt-get update \
    && apt-get install --yes --no-install-recommends openssh-client \
    && rm -rf /var/lib/apt/lists/*

RUN --mount=type=bind,source=dist,target=/dist pip install --no-cache-dir /dist/hcddl-*_"$(uname -m)".whl

# ssh refuses to run as a user without an account. Set UID to your own, so that you own the results.
ARG UID=1000
RUN useradd --create-home --non-unique --uid "$UID" hcddl && install --directory --owner hcddl /project
USER hcddl
WORKDIR /project
ENTRYPOINT ["hcddl"]
CMD ["--help"]

# A tree with custom names: [server, child] for every link, the root first among the servers.
name: links
servers: [cloud, lab, shed]
workers: [pi1, pi2, pi3, pi4, desk]
links:
  - [cloud, desk]
  - [cloud, lab]
  - [cloud, shed]
  - [lab, pi1]
  - [lab, pi2]
  - [shed, pi3]
  - [shed, pi4]

# Named peers with explicit links.
name: links
peers: [attic, kitchen, office, garage, cellar]
links:
  - [attic, office]
  - [attic, kitchen]
  - [office, kitchen]
  - [kitchen, garage]
  - [kitchen, cellar]
  - [garage, cellar]

# Two local servers below the global one, two workers below each: the 2x2 of the original HCDDL.
name: tree
fanout: [2, 2]

// Many tests mostly wait for a ring to form, so more of them run at once than a small host has cores.
[assembly: CollectionBehavior(MaxParallelThreads = 6)]

// The tests mostly wait for their keepers, so more classes run at once than there are cores. See RealTimeWindows for the exceptions.
[assembly: CollectionBehavior(MaxParallelThreads = 6)]

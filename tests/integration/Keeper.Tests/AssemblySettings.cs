// The tests run sequentially, because each starts processes with their own deadlines while other test projects time real daemons.
[assembly: CollectionBehavior(DisableTestParallelization = true)]

using Grpc.Core;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the guards of <c>mbr checkpoint</c>.</summary>
public sealed class CheckpointCommandTests
{
    private static readonly string[] Names = ["@shard/index/0-of-4", "@shard/index/0-of-40", "@shard/index/1-of-4", "orders"];

    private readonly RecordingCheckpoints _checkpoints = new();

    [Fact]
    public async Task Prune_deletes_the_matches_with_their_own_versions_and_tokens()
    {
        var run = await RunAsync("prune", "@shard/index/*-of-4", "--yes");

        Assert.Equal((0, "deleted 2 checkpoints"), (run.ExitCode, run.Output.TrimEnd()));
        Assert.Equal([(Names[0], 1UL, 100UL), (Names[2], 3, 102)], _checkpoints.Deletions);
    }

    [Theory]
    [InlineData("MB1888", "prune", "@shard/*", "--yes")]
    [InlineData("Delete 1 checkpoint? [y/N]", "prune", "orders")]
    [InlineData("MB1887", "put", "@state/x", "1")]
    [InlineData("MB1887", "put", "@cache/x", "1")]
    public async Task Refused_command_changes_nothing(string error, params string[] arguments)
    {
        var run = await RunAsync(arguments);

        Assert.Contains(error, run.Error, StringComparison.Ordinal);
        Assert.NotEqual(0, run.ExitCode);
        Assert.Empty(_checkpoints.Deletions);
    }

    private Task<MbrRun> RunAsync(params string[] arguments) => MbrRun.RunWithDaemonsAsync(
        FakeConnector.ForDaemon(
            new FakeDaemon { Status = SampleClusterStatuses.Healthy(), Checkpoints = _checkpoints, Locks = new OneHeldLock() }),
        ["checkpoint", .. arguments]);

    private sealed class RecordingCheckpoints : CheckpointService.CheckpointServiceBase
    {
        public List<(string Name, ulong Version, ulong Token)> Deletions { get; } = [];

        public override Task<GetCheckpointResponse> GetCheckpoint(GetCheckpointRequest request, ServerCallContext context) =>
            Task.FromResult(new GetCheckpointResponse());

        public override Task<ListCheckpointsResponse> ListCheckpoints(ListCheckpointsRequest request, ServerCallContext context)
        {
            var all = Names.Select(static (name, i) => new CheckpointRecord { Name = name, Version = (uint)i + 1, Token = (uint)i + 100 });
            return Task.FromResult(new ListCheckpointsResponse { Checkpoints = { all } });
        }

        public override Task<DeleteCheckpointResponse> DeleteCheckpoint(DeleteCheckpointRequest request, ServerCallContext context)
        {
            Deletions.Add((request.Name, request.ExpectedVersion, request.Token));
            return Task.FromResult(new DeleteCheckpointResponse());
        }
    }

    private sealed class OneHeldLock : LockService.LockServiceBase
    {
        public override Task<ListLocksResponse> ListLocks(ListLocksRequest request, ServerCallContext context) =>
            Task.FromResult(new ListLocksResponse { Quorate = true, Locks = { new LockStatus { Name = Names[1] } } });
    }
}

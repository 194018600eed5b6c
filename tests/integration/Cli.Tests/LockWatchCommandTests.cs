using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr lock watch</c> and the warning about slot counts.</summary>
public sealed class LockWatchCommandTests
{
    private static readonly LockStatus Election = new()
    {
        Name = "mailer",
        Value = ByteString.CopyFromUtf8("web-2"),
        Holders = { new LockPlace { Node = 2, Session = 4, Mode = LockMode.Exclusive, Slots = 1, Token = 77, Election = true } },
        Waiting = { new LockPlace { Node = 3, Session = 1, Mode = LockMode.Exclusive, Slots = 1, Election = true } },
    };

    private static readonly ListLocksResponse[] States =
        [new() { Quorate = true, Clear = true }, new() { Quorate = true, Locks = { Election } }, new() { Locks = { Election } }];

    [Fact]
    public async Task Watch_prints_one_line_for_each_state()
    {
        var run = await RunAsync(States, "lock", "watch", "mailer", "--count", "3");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal(
            """
            12:03:07.000  free
            12:03:07.000  leader n2/4 (exclusive, token 77); waiting: n3/1; value: web-2
            12:03:07.000  unknown to this node: its partition has no quorum
            """,
            run.Output.TrimEnd());
    }

    [Fact]
    public async Task Json_names_a_leader_only_with_quorum()
    {
        var run = await RunAsync(States, "lock", "watch", "mailer", "--count", "3", "--json");

        var leaders = run.JsonLines.Select(static line => line.GetProperty("leader")).ToList();
        Assert.Equal([JsonValueKind.Null, JsonValueKind.Object, JsonValueKind.Null], leaders.Select(static leader => leader.ValueKind));
        Assert.Equal("77", leaders[1].GetProperty("token_text").GetString());
    }

    [Theory]
    [InlineData(2u, false)]
    [InlineData(1u, false)]
    [InlineData(5u, true)]
    public async Task List_warns_of_two_slot_counts(uint slots, bool warns)
    {
        var semaphore = new LockStatus
        {
            Name = "printers",
            Holders = { new LockPlace { Node = 1, Slots = 2 } },
            Waiting = { new LockPlace { Node = 2, Slots = slots } },
        };

        var run = await RunAsync([new() { Quorate = true, Clear = true, Locks = { semaphore } }], "lock", "list");

        Assert.Equal(warns, run.Output.Contains("Semaphore printers is requested with", StringComparison.Ordinal));
    }

    private static Task<MbrRun> RunAsync(ListLocksResponse[] states, params string[] arguments) => MbrRun.RunWithDaemonsAsync(
        FakeConnector.ForDaemon(new FakeDaemon { Status = SampleClusterStatuses.Healthy(), Locks = new ScriptedLocks(states) }), arguments);

    private sealed class ScriptedLocks(ListLocksResponse[] states) : LockService.LockServiceBase
    {
        public override Task<ListLocksResponse> ListLocks(ListLocksRequest request, ServerCallContext context) =>
            Task.FromResult(states[0]);

        public override async Task WatchLock(
            WatchLockRequest request, IServerStreamWriter<ListLocksResponse> responseStream, ServerCallContext context)
        {
            foreach (var state in states) await responseStream.WriteAsync(state);
        }
    }
}

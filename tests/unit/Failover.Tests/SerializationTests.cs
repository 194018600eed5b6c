using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.ResourceTypes;

namespace Membership.Failover.Tests;

/// <summary>Tests the wire format of the resource table and of the operations that change it.</summary>
public sealed class SerializationTests
{
    private static readonly Operation[] Operations =
    [
        new Operation.Runs("web", 7),
        new Operation.Ended("web", ulong.MaxValue, true, false, "exit status 1, übel"),
        new Operation.Ended("web", 7, false, true, ""),
        new Operation.Batch([new Operation.Runs("web", 7), new Operation.Ended("db", 8, true, false, "exit status 1")]),
        new Operation.KeeperChanged(true),
        new Operation.Leaving(),
        new Operation.FailbackDue("web", 7),
        new Operation.ResetFailures("web", 7),
        new Operation.ResetFailures("web", 7) { MayMoveGroup = true },
        .. Enum.GetValues<ResourceAction>().Select(action => new Operation.ResourceCommand("web", action, new NodeId(3))),
        new Operation.Standby(new NodeId(3), true),
        new Operation.ConfirmDown(new NodeId(3)),
        new Operation.ConfigurationRead(0xA1B2C3D4E5F60718),
        new Operation.ConnectivityReport([]),
        new Operation.ConnectivityReport(["/usr/bin/ping -c 1 10.0.0.254", "/bin/true"]),
        new Operation.ApplyConnectivity(7),
        new Operation.ConfirmAbsence(new NodeId(3), 7, true),
        new Operation.Stored(new LogPosition(7, 9)),
        new Operation.StartNumberUsed("web", 7, 9),
        new Operation.RestartAnnounced(10_000),
        new Operation.RestartLeaseEnded(new NodeId(3), 7),
        new Operation.Troubled("web", 7, Trouble.Stuck, "its status hangs"),
        new Operation.Troubled("web", 7, Trouble.Starting, "dpkg is running") { AwaitsPackageUpgrade = true },
        new Operation.TimeLeft("web", 7, IsStop: true, 900_000),
        new Operation.KeeperLeaving(),
        new Operation.Resumed(["web", "mail"], 4000),
        new Operation.Failing("web", 7, 15_000),
        new Operation.FenceCapabilities([new FenceCapability(new NodeId(2), true, false, "no route to it")]),
        new Operation.FenceDecided(new NodeId(2), 7, 20_000, true),
        new Operation.FenceFinished(new LogPosition(1, 2), true, PowerStatus.Off, true, "it is off"),
        new Operation.FenceExpired(new LogPosition(1, 2)),
        new Operation.FenceForgotten(new NodeId(2), new LogPosition(1, 2)),
        new Operation.NodeProvedDown(new NodeId(2), 7, DownProof.Watchdog, true),
        new Operation.PoweredOn(new NodeId(2)),
        new Operation.PowerCommand(new NodeId(2), true),
        new Operation.WatchdogChanged(10_000),
        new Operation.StopFailed("web", 7),
        new Operation.LocksWaiting(true),
        new Operation.KeeperInventory(2, [new HeldResource(new NodeId(3), "db", 7, true) { IsExclusive = true }]),
        new Operation.ExclusivityConfirmed("db", 7, true),
        new Operation.ProbeReport(new LogPosition(1, 2), ["web"], ["db"]),
        new Operation.Departure(["ip"], new Operation.ProbeReport(new LogPosition(1, 2), ["web"], ["db"])),
        new Operation.DepartureRecalled(new NodeId(2), 7),
        new Operation.SkipProbe("db", new NodeId(2)),
        new Operation.ClaimsResolved("data", 7, [MountSettings.ClaimFileSystem("0f3a")]),
        new Operation.ProbeRequired("db"),
        new Operation.ConfirmStopped("db", new NodeId(2), 7),
        new Operation.StayedUp("web", 7),
        new Operation.CheckPassed("web", "{}"),
        new Operation.ReadinessReport([new NotReadyResource("db", NotReadyCause.NoCarrier)]),
        new Operation.AttributeReport([NodeAttribute.Create("#health-smart", "red")]),
        new Operation.FencingRequests([new FencingRequest(1, new NodeId(2), "dlm@n2")]),
        new Operation.ServerCommand("db", new("10.0.0.11", ServerMode.Drained, 3), SetsWeight: true),
        new Operation.ReplayReported([new("db", new NodeId(2), 3, 4096, 512)]),
        new Operation.ServerReport("db", 1, [new(new("10.0.0.11"), "refused", 7), new(new("10.0.0.12"), null, 0)]),
        new Operation.CopiesReported([new CopyReport("db@n1", 7, CopyState.Following) { Identity = 9 }]),
        new Operation.RecordProposed(
            "db", 7, new InSyncRecord(3, [new(new NodeId(2), 9)], [new NodeId(2)], [new RecordVoters([(new NodeId(2), 2)], 2, false)])),
        new Operation.WitnessHistory(new(History: 9, Number: 7)),
        new Operation.TermsChanged([new GrantTerms("db", 7, new LeaseExpiryTerms(LeaseExpiryKind.Guarded, 8000))]),
        new Operation.GraceEnded(new(2)),
        new Operation.ResourceGraceEnded("web", new(2), new(3, 0)),
        new Operation.QuorumEnding(true),
        new Operation.VoteLeaving(),
        new Operation.Promote("db", new NodeId(2), true),
        new Operation.ClaimFailed("db", 7),
        new Operation.Rebuild("db", new NodeId(2)),
        new Operation.Notified("db", 7, TransitionPhase.Acting),
    ];

    [Fact]
    public void Every_operation_type_survives_a_serialization_round_trip()
    {
        Assert.Equal(typeof(Operation).GetNestedTypes().Length, Operations.Select(operation => operation.GetType()).Distinct().Count());
        Assert.All(Operations, operation => Assert.Equivalent(operation, Operation.Read(operation.ToBytes()), strict: true));
        Assert.All(Operations, operation => Assert.IsType(operation.GetType(), Operation.Read(operation.ToBytes())));
    }

    [Fact]
    public void Operation_that_is_truncated_or_has_trailing_bytes_is_rejected()
    {
        foreach (var bytes in Operations.Select(operation => operation.ToBytes()))
        {
            for (var length = 0; length < bytes.Length; length++) Assert.Null(Operation.Read(bytes.AsSpan(0, length)));
            Assert.Null(Operation.Read([.. bytes, 0]));
        }
    }

    [Fact]
    public void Random_bytes_applied_as_operations_do_not_change_the_table()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web; db exclusive");
        IInlineReplicatedTable table = cluster[1].Failover;
        var before = Serialize(table);
        var random = new Random(1);
        for (var i = 0; i < 10_000; i++)
        {
            var bytes = new byte[random.Next(3, 40)];   // at least three bytes, because two random bytes can be a valid operation
            random.NextBytes(bytes);
            table.Apply(new LogPosition(1, 1000), new NodeId(2), bytes);
        }

        Assert.Equal(before, Serialize(table));
    }

    [Fact]
    public void Table_state_survives_a_serialization_round_trip()
    {
        var state = CreateFullyPopulatedState();
        var table = new FailoverNode(new NodeId(1), []);
        var reader = new StateReader(state) { ProtocolVersion = ProtocolVersions.Newest };

        ((IInlineReplicatedTable)table).Read(ref reader);

        Assert.True(reader.IsComplete);
        Assert.Equal(state, Serialize(table));
    }

    [Fact]
    public void Table_state_truncated_at_any_length_is_rejected()
    {
        var state = CreateFullyPopulatedState();
        for (var length = 0; length < state.Length; length++)
        {
            var reader = new StateReader(state.AsSpan(0, length)) { ProtocolVersion = ProtocolVersions.Newest };

            ((IInlineReplicatedTable)new FailoverNode(new NodeId(1), [])).Read(ref reader);

            Assert.True(reader.HasFailed, $"{length} of {state.Length} bytes");
        }
    }

    [Fact]
    public void Rejected_table_state_leaves_the_previous_state_unchanged()
    {
        var state = CreateFullyPopulatedState();
        IInlineReplicatedTable table = FailoverTestCluster.CreateFormed(3, "web").Nodes[0].Failover;
        var before = Serialize(table);
        for (var length = 0; length < state.Length; length++)
        {
            var reader = new StateReader(state.AsSpan(0, length)) { ProtocolVersion = ProtocolVersions.Newest };

            table.Read(ref reader);

            Assert.Equal(before, Serialize(table));
        }
    }

    /// <summary>Returns the serialized table of a cluster that has exercised every kind of state that a table can hold.</summary>
    private static byte[] CreateFullyPopulatedState()
    {
        var cluster = FailoverTestCluster.CreateFormed(
            5, "ip prefer=2,1 failback=10s; web with=ip restarts=1; db only=4,5 exclusive; log after=db apart=ip,web; old; held");
        foreach (var node in cluster.Nodes) node.FailingResources.Add("log");
        cluster.SetStandby(3);
        cluster.ActOnResource("ip", ResourceAction.Move, 1);
        cluster.ActOnResource("old", ResourceAction.Stop);
        cluster.ActOnResource("held", ResourceAction.Hold);
        cluster.ActOnResource("log", ResourceAction.Move, 2);
        cluster[3].ArmWatchdog(10);
        cluster.FenceDevices.Configure();
        cluster.FenceDevices.NodesWithFalseSuccess.Add(4);
        cluster.FenceDevices.UnresponsiveExecutors.Add(2);
        cluster.FormViews([1, 2, 3]);
        cluster.SubmitOperatorCommand(new Operation.ConfirmDown(new NodeId(5)));
        cluster.RunForSeconds(2);
        cluster.FormViews([2, 3, 5]);
        cluster.RunForSeconds(2);
        return Serialize(cluster[2].Failover);
    }

    private static byte[] Serialize(IInlineReplicatedTable table)
    {
        var writer = new StateWriter { ProtocolVersion = ProtocolVersions.Newest };
        table.Write(writer);
        return writer.ToArray();
    }
}

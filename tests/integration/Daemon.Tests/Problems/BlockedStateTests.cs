using System.Globalization;
using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.Failover.Tests;
using Membership.Links;
using Membership.Requests;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Enters each blocked state with the real resource table, and leaves it by doing only what the status advises.</summary>
public sealed class BlockedStateTests
{
    public static TheoryData<string> Names => [.. BlockedStates.All.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void Advice_ends_the_state(string name)
    {
        var state = BlockedStates.All[name];
        var lab = new FailoverTestCluster(state.NodeCount, $"idle only=2; {state.Resources}", state.NodeCount == 2 ? 2 : 0);
        lab.FormViews([.. Enumerable.Range(1, state.NodeCount)]);
        lab.RunForSeconds(15);
        state.Enter(lab);
        lab.Settle();
        Assert.Equal(state.Code, lab.StatusOf("db").Code);
        var outlook = FindProblem(lab)?.Outlook ?? FindOutlook(lab);
        Assert.Equal(state.Advice, string.Join(' ', outlook.Remedies.Select(static each => each.Code).Prepend(outlook.Step)).Trim());

        Follow(lab, state, outlook);
        lab.RunForSeconds(15);

        Assert.Null(FindProblem(lab));
        Assert.True(lab.StatusOf("db") is { State: ResourceState.Running, NeedsOperator: false }, lab.ResourceStatesText);
        Assert.NotEqual(state.Code, lab.StatusOf("db").Code);
    }

    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 1)]
    public void Advice_for_a_service_on_a_disk_keeps_it_down_names_the_node_of_the_disk_and_brings_it_back(int first, int last)
    {
        var lab = FailoverTestCluster.CreateFormed(2, $"data device=/dev/a:/a prefer={first}; db unit=db with=data");
        lab.RunForSeconds(15);
        foreach (var node in lab.Nodes) node.FailingResources.Add("db");
        lab[first].FailResource("db");
        lab.Settle();
        var repair = $"Fix the cause on n{last}, where the disk stays and `journalctl -n 20 -u db` shows the error. Then";

        var advice = Assert.Single(FindProblem(lab)!.Outlook!.Remedies);
        Assert.Equal($"First run `{advice.Command}`, which keeps db down. {repair} run `mbr resource start db`", advice.Text);
        lab.KeeperActionLog.Clear();
        Run(lab, advice.Command, advice.On);
        lab.RunForSeconds(600);
        Assert.Empty(lab.KeeperActionLog);

        var next = ProblemDetectors.DetectAll(CollectFacts(lab)).Single(static problem => problem.Kind == ProblemKind.ResourceFailures);
        Assert.Equal(($"{repair} start it.", "mbr resource start db"), (next.NextStep, next.SuggestedCommand));
        lab[last].FailingResources.Clear();
        Run(lab, "mbr resource start db", "");
        Assert.Equal([$"{last} starts db"], lab.KeeperActionLog);
        Assert.Null(FindProblem(lab));
    }

    [Fact]
    public void Every_reason_to_wait_has_a_state()
    {
        // These end with a timer or an operation in progress, or have their own tests with copies, routers and disks.
        string[] others =
        [
            ReasonCodes.Removed, ReasonCodes.Held, ReasonCodes.StoppedByOperator, ReasonCodes.NodeUnavailable, ReasonCodes.AwaitsGrace,
            ReasonCodes.Suspended, ReasonCodes.StillActive, ReasonCodes.AwaitsDisks, ReasonCodes.AwaitsTransition,
            ReasonCodes.WritesBlocked, ReasonCodes.AwaitsStopLimit,
            ReasonCodes.StatusUnknown, ReasonCodes.ExternalRestart, ReasonCodes.ForeignMaster, ReasonCodes.FailedAndStopping,
        ];
        var waits = typeof(ReasonCodes).GetFields().OrderBy(static field => field.MetadataToken)
            .Select(static field => (string)field.GetRawConstantValue()!)
            .SkipWhile(static code => code != ReasonCodes.Removed).TakeWhile(static code => code != ReasonCodes.NotAllowed);

        Assert.Empty(waits.Except(others).Except(BlockedStates.All.Values.Select(static state => state.Code)));
    }

    private static ProblemFacts CollectFacts(FailoverTestCluster lab)
    {
        var node = lab.Nodes.First(static node => node.PartitionMembers.Length > 0 && node.Failover.State.IsPrimary);
        return new ProblemFactsBuilder(lab.Nodes.Count)
        {
            Resources = node.Failover.State,
            ResourceTime = lab.Now,
            Quorum = lab.CreateQuorumState(node, node.View),
        }.Facts;
    }

    private static Problem? FindProblem(FailoverTestCluster lab) => ProblemDetectors.DetectAll(CollectFacts(lab))
        .Where(static problem =>
            problem is { Subject: "db", Level: not V1.ProblemLevel.Note } && problem.Kind != ProblemKind.ResourceFailures)
        .MaxBy(static problem => problem.Level);

    private static V1.Outlook FindOutlook(FailoverTestCluster lab)
    {
        var facts = CollectFacts(lab);
        return facts.Resources!.CreateOutlookMapper(facts.NameOf).ToProto(lab.StatusOf("db").Outlook);
    }

    /// <summary>
    /// Does the manual work, or lets the cluster's step end, and otherwise runs the first command that changes something.
    /// </summary>
    private static void Follow(FailoverTestCluster lab, BlockedState state, V1.Outlook outlook)
    {
        (state.Repair ?? state.Finish)?.Invoke(lab);
        var remedy = outlook.Remedies.FirstOrDefault(static each =>
            each is { Code: not ("bring-back" or "repair-status-query"), Command.Length: > 0 } && !each.Command.StartsWith("mbr why"));
        if (remedy is not null && state.Finish is null && (state.Repair is null || remedy.Precondition == "" || remedy.Code == "release"))
            Run(lab, remedy.Command, remedy.On);
    }

    private static void Run(FailoverTestCluster lab, string command, string host)
    {
        switch (command.Split(' '))
        {
            case ["mbr", "node", "online", var node]: lab.SetStandby(Id(node).Value, isOn: false); break;
            case ["mbr", "node", "confirm-down", var node]: lab.ConfirmDown(Id(node).Value); break;
            case ["mbr", "resource", "start", var name, "--without", var node]:
                lab.SubmitOperatorCommand(new Operation.SkipProbe(name, Id(node)));
                break;
            case ["mbr", "resource", "confirm-stopped", var name, var node]:
                var quorum = lab.CreateQuorumState(lab[1], lab[1].View);
                var stuck = StopCommandChecks.FindUnconfirmed([lab.StatusOf(name)], Id(node), quorum, node);
                lab.SubmitOperatorCommand(new Operation.ConfirmStopped(name, Id(node), stuck.StartNumber));
                break;
            case ["mbr", "resource", var verb, var name, ..]: lab.ActOnResource(name, Enum.Parse<ResourceAction>(verb, true)); break;
            case ["systemctl", "restart", "membership-keeper"]: lab[Id(host).Value].SendKeeperReport(); break;
            case ["systemctl", "disable", "--now", var unit]: lab[Id(host).Value].StopByHand(unit.Split('.')[0]); break;
            default: Assert.Fail($"unknown advice: {command}"); break;
        }
    }

    private static NodeId Id(string node) => new(ushort.Parse(node[1..], CultureInfo.InvariantCulture));
}

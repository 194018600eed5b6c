using Membership.Checkpoints;
using Membership.Failover;
using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Checkpoints;

/// <summary>A simulated cluster with its witness, and the steps that the checkpoint scenarios share.</summary>
internal sealed class CheckpointCluster
{
    public const long Second = 1_000_000_000;

    public CheckpointCluster(SimulatedClusterOptions options, ulong seed = 1)
    {
        World = new SimulatedCluster(options, seed, new KeyedHashCipherSuite());
        World.Exemptions.EnableAllChecks();
        if (options.Quorum is { Witness: not WitnessAlgorithm.None } quorum)
            Witness = new VirtualWitness(World, quorum.Witness, quorum.WitnessVotes);
    }

    public SimulatedCluster World { get; }

    public VirtualWitness? Witness { get; }

    public IReadOnlyList<SimulatedHost> Hosts => World.Hosts;

    public static void ConfirmDown(SimulatedHost host)
    {
        foreach (var node in host.GetConfirmableDownNodes()) host.SubmitOperatorCommand(new Operation.ConfirmDown(node));
    }

    public void StartAll()
    {
        foreach (var host in Hosts) host.Start(hasDisk: true);
    }

    public void CutPower()
    {
        foreach (var host in Hosts) host.LosePower();
    }

    public void Advance(long duration, Func<bool>? until = null)
    {
        World.RunTo(World.Now + duration, until);
        if (World.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
    }

    public static CheckpointResult Ask(SimulatedCluster world, SimulatedHost host, CheckpointRequest request)
    {
        CheckpointResult? result = null;
        host.RequestCheckpoint(request, done => result = done);
        if (result is null) world.RunTo(world.Now + (4 * Second), () => result is not null);
        return result ?? throw new InvariantViolationException("I103", $"node {host.Id} does not answer a checkpoint request");
    }

    public static void ForceQuorum(SimulatedCluster world, SimulatedHost host)
    {
        if (host.Node is not { Quorum: { IsQuorate: false, Votes: > 0 } quorum }) return;
        world.Exemptions.Begin(Exemption.QuorumForced);
        host.ChangeQuorum(new QuorumChange.CancelWaitForAll());
        host.ChangeQuorum(new QuorumChange.SetExpectedVotes(quorum.Votes + quorum.WitnessVotes));
    }

    public static void ReplaceDisk(SimulatedHost host)
    {
        host.LosePower();
        host.Start(hasDisk: false);
    }
}

using Membership.Daemon.Witness.Client;
using Membership.Partitions.Actors;
using Membership.Quorum;
using Membership.Totem;
using Membership.Witness;

namespace Membership.Partitions.Hosting;

/// <summary>Connects the real <see cref="WitnessLease"/> to the node and the network, as <see cref="WitnessClient"/> does.</summary>
internal sealed class WitnessSession(NodeActor host, NodeDriver daemon, WitnessSessionHello hello)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    private readonly WitnessLease _lease = new(
        hello, Enumerable.Range(0, host.Topology.NodeCount).ToDictionary(node => Topology.IdOf(node).Value, _ => 1UL));

    private ulong _session = ((ulong)host.Host << 48) | ((ulong)daemon.Incarnation << 32);
    private Instant _connectAt;
    private bool _wasQuorate;
    private (WitnessResponse? Response, Instant Until) _passedResponse;
    private (RingId Ring, ulong Number) _passedVotingNumber;
    private Instant _passedPromise;

    public ulong Era { get; set; }

    public ulong VotingNumber { get; set; }

    public void RequestPromise(Instant stamp) => _lease.RequestPromise(stamp);

    public void Receive(AnswerFromWitness packet)
    {
        if (packet.Session != _session) return;
        if (packet.Answer is null || _lease.OnResponse(host.Now, packet.Answer) is not null) Disconnect();
    }

    public void Step()
    {
        if (daemon.Node is not { View: { } view, Quorum: var quorum }) return;
        _lease.RecordObservation(new ViewObservation(view, _wasQuorate, quorum) { Era = Era, VotingConfigurationNumber = VotingNumber });
        _wasQuorate = quorum.IsQuorate;
        _lease.Rank = daemon.Node.Resources.Rank;
        _lease.DropGrantIfExpired(host.Now + WitnessClient.TickInterval);
        if (_lease.IsWitnessUnresponsive(host.Now)) Disconnect();
        if (_connectAt <= host.Now)
        {
            _connectAt = Instant.Never;
            _lease.BeginSession(host.Now);
        }

        PassChangesToNode();
        if (_lease.TakeDueReport(host.Now) is { } report)
            host.Transmit(new ReportToWitness(host.Host, host.Topology.WitnessHost, _session, hello, report));
    }

    private void Disconnect()
    {
        _lease.EndSession();
        (_session, _connectAt) = (_session + 1, host.Now + RetryInterval);
    }

    private void PassChangesToNode()
    {
        if (_lease.LatestPromise is var (stamp, number) && stamp != _passedPromise)
            daemon.Node.OnWitnessPromise(host.Now, new WitnessPromise(NodeSettings.WitnessName, _passedPromise = stamp, number), daemon);
        if (_passedResponse != (_lease.CurrentResponse, _lease.ExpiresAt))
        {
            var (response, until) = _passedResponse = (_lease.CurrentResponse, _lease.ExpiresAt);
            daemon.Node.OnWitness(host.Now, response is { IsGranted: true } ? response with { ExpiresAt = until } : response, daemon);
        }

        if (_lease.VotingConfigurationNumber == 0 || _passedVotingNumber == (_lease.Ring, _lease.VotingConfigurationNumber)) return;
        _passedVotingNumber = (_lease.Ring, _lease.VotingConfigurationNumber);
        daemon.Node.OnWitnessTerms(host.Now, _passedVotingNumber.Number, daemon);
    }
}

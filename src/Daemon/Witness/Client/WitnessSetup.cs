using System.Globalization;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Grpc.Tls;
using Membership.Links;
using Membership.Quorum;
using Membership.Witness;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Witness.Client;

/// <summary>The settings of a witness client.</summary>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="Witness">The witness's address and this node's TLS credentials.</param>
/// <param name="Hello">The first message of each session.</param>
/// <param name="Votes">The configured votes of each node, keyed by node id.</param>
internal sealed record WitnessSettings(string Cluster, WitnessConfiguration Witness, SessionHello Hello, IReadOnlyDictionary<ushort, ulong> Votes);

/// <summary>Builds the witness client's settings from a node's configuration.</summary>
internal static class WitnessSetup
{
    /// <summary>Checks at startup that the witness would accept this node's certificate.</summary>
    /// <exception cref="StartException">The certificate is unusable or belongs to another node (exit code 78).</exception>
    public static void Check(ClusterConfiguration configuration, NodeConfiguration self)
    {
        if (configuration.Quorum.Witness is not { } witness) return;
        try
        {
            if (NodeCertificate.Validate(TlsIdentity.Load(witness.Tls).Certificate, configuration.Cluster, self.Name) is { } error)
                throw new StartException(ExitCode.Configuration, $"{witness.Tls.Certificate}: {error}");
        }
        catch (TlsFileException unusable)
        {
            throw new StartException(ExitCode.Configuration, unusable.Message);
        }
    }

    /// <summary>Creates the component that runs the witness client, starting with the given configuration.</summary>
    public static WitnessFollower Create(ClusterConfiguration configuration, NodeConfiguration self, IncarnationId incarnation, WitnessFeed feed, RingHost host, ILogger logger)
    {
        var follower = new WitnessFollower(self, incarnation, feed, host, logger);
        follower.Follow(configuration);
        return follower;
    }

    /// <summary>Returns the witness settings of a configuration, or null if it has no witness.</summary>
    public static WitnessSettings? SettingsOf(ClusterConfiguration configuration, NodeConfiguration self, IncarnationId incarnation) => configuration.Quorum.Witness is { } witness
        ? new WitnessSettings(configuration.Cluster, witness, CreateHello(configuration, witness, self, incarnation), configuration.Nodes.ToDictionary(node => node.Id.Value, node => node.Votes))
        : null;

    /// <summary>Returns the witness lease: the configured timeout, but at least twice the quiet period of a restarted witness, which is the settling time plus the drift margin. The result is clamped to the protocol's limits.</summary>
    public static TimeSpan LeaseOf(TimeSpan timeout, TimeSpan settle)
    {
        var minimum = ClockDrift.AddMargin(settle) * 2;
        var lease = timeout > minimum ? timeout : minimum;
        if (lease < WitnessCodec.LeaseMin) return WitnessCodec.LeaseMin;
        return lease > WitnessCodec.LeaseMax ? WitnessCodec.LeaseMax : lease;
    }

    private static SessionHello CreateHello(ClusterConfiguration configuration, WitnessConfiguration witness, NodeConfiguration self, IncarnationId incarnation)
    {
        var settle = configuration.Timing.DetectionWorstCase;
        var tie = witness.TieBreaker is TieBreakerKind.None ? WitnessTieBreaker.Lowest : new WitnessTieBreaker(witness.TieBreaker, witness.TieBreakerNodes);
        return new SessionHello(self.Id, incarnation.Short, configuration.Digest.ToString("x16", CultureInfo.InvariantCulture), witness.Algorithm, witness.Votes, tie, LeaseOf(witness.Timeout, settle), settle)
        {
            LinkDown = configuration.Timing.LinkDown,
            ReportsVotingNumber = true,
        };
    }
}

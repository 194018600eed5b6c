using System.Globalization;
using Membership.Configuration;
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
/// <param name="KeyFile">The file with the cluster keys.</param>
internal sealed record WitnessSettings(
    string Cluster, WitnessConfiguration Witness, WitnessSessionHello Hello, IReadOnlyDictionary<ushort, ulong> Votes, string KeyFile)
{
    /// <summary>Returns the keys in use. The key file serves only if they lack the witness's key.</summary>
    public Func<IReadOnlyList<ClusterKey>>? GetLoadedKeys { get; init; }
}

/// <summary>Builds the witness client's settings from a node's configuration.</summary>
internal static class WitnessSetup
{
    /// <summary>Checks at startup that the witness would accept this node's certificate.</summary>
    /// <exception cref="DaemonStartException">The certificate is unusable or belongs to another node (exit code 78).</exception>
    public static void ValidateNodeCertificate(ClusterConfiguration configuration, NodeConfiguration self)
    {
        if (configuration.Quorum.Witness?.Tls is not { } files) return;
        try
        {
            if (NodeCertificate.Validate(TlsIdentity.Load(files).Certificate, configuration.ClusterName, self.Name) is { } error)
                throw new DaemonStartException(ExitCode.Configuration, $"{files.Certificate}: {error}");
        }
        catch (TlsFileException unusable)
        {
            throw new DaemonStartException(ExitCode.Configuration, unusable.Message);
        }
    }

    /// <summary>Creates the component that runs the witness client, starting with the given configuration.</summary>
    public static WitnessClientSupervisor CreateClientSupervisor(
        ClusterConfiguration configuration,
        NodeConfiguration self,
        IncarnationId incarnation,
        WitnessReportSource feed,
        RingHost host,
        ILogger logger)
    {
        var follower = new WitnessClientSupervisor(self, incarnation, feed, host, logger);
        follower.ApplyConfiguration(configuration);
        return follower;
    }

    /// <summary>Returns the witness settings of a configuration, or null if it has no witness.</summary>
    public static WitnessSettings? CreateSettings(
        ClusterConfiguration configuration, NodeConfiguration self, IncarnationId incarnation, Func<IReadOnlyList<ClusterKey>> getKeys) =>
        configuration.Quorum.Witness is { } witness
            ? new WitnessSettings(
                configuration.ClusterName, witness, CreateHello(configuration, witness, self, incarnation),
                configuration.Nodes.ToDictionary(node => node.Id.Value, node => node.Votes), configuration.KeyFile)
            { GetLoadedKeys = getKeys }
            : null;

    /// <summary>
    /// Returns the witness lease: the configured timeout, but at least twice the quiet period of a restarted witness, which is the settling
    /// time plus the drift margin. The result is clamped to the protocol's limits.
    /// </summary>
    public static TimeSpan ComputeLeaseDuration(TimeSpan timeout, TimeSpan detectionTime)
    {
        var minimum = ClockDrift.AddMargin(detectionTime) * 2;
        var lease = timeout > minimum ? timeout : minimum;
        if (lease < WitnessCodec.LeaseDurationMin) return WitnessCodec.LeaseDurationMin;
        return lease > WitnessCodec.LeaseDurationMax ? WitnessCodec.LeaseDurationMax : lease;
    }

    private static WitnessSessionHello CreateHello(
        ClusterConfiguration configuration, WitnessConfiguration witness, NodeConfiguration self, IncarnationId incarnation)
    {
        var detectionTime = configuration.Timing.MaxFailureDetectionTime;
        var tie = witness.TieBreaker is TieBreakerKind.None
            ? WitnessTieBreaker.None
            : new WitnessTieBreaker(witness.TieBreaker, witness.TieBreakerNodes);
        return new WitnessSessionHello(
            self.Id, incarnation.ShortId, configuration.Digest.ToString("x16", CultureInfo.InvariantCulture), witness.Algorithm,
            witness.Votes, tie, ComputeLeaseDuration(witness.Timeout, detectionTime), detectionTime)
        {
            LinkDownTimeout = configuration.Timing.LinkDownTimeout,
        };
    }
}

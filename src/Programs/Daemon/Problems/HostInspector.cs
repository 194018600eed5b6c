using Membership.Configuration;
using Membership.Daemon.State;
using Membership.Grpc.Tls;
using Membership.Settings.Agents;

namespace Membership.Daemon.Problems;

/// <summary>
/// Polls local state that sends no notifications, such as the free space and the witness certificate, so that problems are found
/// before they matter. Thread-safe.
/// </summary>
/// <param name="file">The path of the configuration file.</param>
/// <param name="stateDirectory">The daemon's state directory.</param>
/// <param name="time">The clock used to compute the remaining lifetime of certificates.</param>
internal sealed class HostInspector(string file, string stateDirectory, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly FenceAgentMetadataCache _agents =
        new(static agent => FenceAgentMetadataQuery.QueryAsync(agent, FenceAgentMetadataQuery.Timeout), time);
    private readonly HostHazardCache _hazards = new(static candidates => HostHazards.FindAsync(candidates, OcfAgentName.Root), time);
    private (TlsFiles Files, TlsCredentials Read)? _witnessCredentials;

    /// <summary>The free space in the state directory as a level: 0 is unknown, 1 is full, 2 is low and 3 is sufficient.</summary>
    public int FreeSpaceLevel => DiskSpace.GetFreeBytes(stateDirectory) switch
    {
        null => 0,
        < HostProblems.StateBytesNeeded => 1,
        < HostProblems.StateFreeBytesMin => 2,
        _ => 3,
    };

    /// <summary>The time at which the configuration file was last written, in UTC.</summary>
    public DateTime ConfigurationWriteTime => File.GetLastWriteTimeUtc(file);

    /// <summary>The time at which a file beside it, such as a secret, was last created or deleted.</summary>
    public DateTime DirectoryWriteTime => Directory.GetLastWriteTimeUtc(Path.GetDirectoryName(Path.GetFullPath(file)) ?? "/");

    /// <summary>A value that changes when a query of an agent or of DRBD completes.</summary>
    public (int FenceAgents, bool AwaitsHazards) QueryProgress => (_agents.CompletedQueryCount, _hazards.IsSearching);

    /// <summary>Collects the current facts about this host. Unchanged files are not read again.</summary>
    public HostFacts CollectFacts(ClusterConfiguration activeConfiguration)
    {
        lock (_gate)
        {
            return new HostFacts(stateDirectory, GetWitnessCertificateTimeLeft(activeConfiguration))
            {
                FenceAgentMetadata = _agents.GetResults(activeConfiguration),
                Hazards = _hazards.GetResults(activeConfiguration),
            };
        }
    }

    private TimeSpan? GetWitnessCertificateTimeLeft(ClusterConfiguration activeConfiguration)
    {
        if (activeConfiguration.Quorum.Witness is not { HasClientCertificate: true, Tls: { } files }) return null;
        try
        {
            if (_witnessCredentials?.Files != files) _witnessCredentials = (files, TlsCredentials.Load(files));
            return _witnessCredentials.Value.Read.Refresh().ExpiresAt - time.GetUtcNow().UtcDateTime;
        }
        catch (TlsFileException)
        {
            return null;   // the witness session reports the consequences of this error
        }
    }
}

using Membership.Daemon.Configuration;
using Membership.Daemon.Metrics;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Problems;

/// <summary>Polls local state that sends no notifications, such as the configuration file and the witness certificate, so that problems are found before they matter. Thread-safe.</summary>
/// <param name="file">The path of the configuration file.</param>
/// <param name="stateDirectory">The daemon's state directory.</param>
/// <param name="time">The clock used to compute the remaining lifetime of certificates.</param>
internal sealed class HostInspector(string file, string stateDirectory, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly AgentCatalog _agents = new(static agent => AgentMetadataQuery.QueryAsync(agent, AgentMetadataQuery.Timeout), time);
    private (DateTime Written, long Length) _fileStamp;
    private ConfigurationResult? _content;
    private string? _text;
    private (TlsFiles Files, TlsCredentials Read)? _witness;

    /// <summary>The free space in the state directory as a level: 0 is unknown, 1 is full, 2 is low and 3 is sufficient.</summary>
    public int FreeSpaceLevel => ProcessSample.GetFreeBytes(stateDirectory) switch
    {
        null => 0,
        < HostProblems.StateBytesNeeded => 1,
        < HostProblems.StateFreeBytesMin => 2,
        _ => 3,
    };

    /// <summary>The time at which the configuration file was last written, in UTC.</summary>
    public DateTime ConfigurationWriteTime => File.GetLastWriteTimeUtc(file);

    /// <summary>A count that changes when a fence agent's metadata query completes.</summary>
    public int CompletedAgentQueries => _agents.CompletedCount;

    /// <summary>Collects the current facts about this host. Unchanged files are not read again.</summary>
    public HostFacts Collect(ClusterConfiguration activeConfiguration)
    {
        lock (_gate)
        {
            ReadFile();
            return new HostFacts(stateDirectory, _content is { Errors: [var first, ..] } ? first : null, _content?.Configuration?.ResourcesDigest, WitnessCertificateLeft(activeConfiguration))
            {
                ConfigurationText = _text,
                IsFileExposed = FenceReview.IsReadableByOthers(file),
                Agents = _agents.GetResults(activeConfiguration),
            };
        }
    }

    /// <summary>Rereads the configuration file if it has changed. An error is reported for as long as the file contains it, even while someone is still editing.</summary>
    private void ReadFile()
    {
        var fileInfo = new FileInfo(file);
        var stamp = fileInfo.Exists ? (fileInfo.LastWriteTimeUtc, fileInfo.Length) : default;
        if (_content is not null && stamp == _fileStamp) return;
        (_fileStamp, _content) = (stamp, ConfigurationCheck.Reload(file));
        _text = _content.Configuration is { } configuration ? EffectiveConfiguration.Format(configuration) : null;
    }

    private TimeSpan? WitnessCertificateLeft(ClusterConfiguration activeConfiguration)
    {
        if (activeConfiguration.Quorum.Witness is not { HasClientCertificate: true } witness) return null;
        try
        {
            if (_witness?.Files != witness.Tls) _witness = (witness.Tls, TlsCredentials.Load(witness.Tls));
            return _witness.Value.Read.Refresh().ExpiresAt - time.GetUtcNow().UtcDateTime;
        }
        catch (TlsFileException)
        {
            return null;   // the witness session reports the consequences of this error
        }
    }
}

using Membership.Configuration;
using Membership.Daemon.State;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Problems;

/// <summary>
/// Polls local state that sends no notifications, such as the configuration file and the witness certificate, so that problems are found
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
    private (DateTime Written, long Length) _fileStamp;
    private ConfigurationResult? _parsedConfiguration;
    private string? _configurationText;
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

    /// <summary>A count that changes when a fence agent's metadata query completes.</summary>
    public int CompletedAgentQueries => _agents.CompletedQueryCount;

    /// <summary>Collects the current facts about this host. Unchanged files are not read again.</summary>
    public HostFacts CollectFacts(ClusterConfiguration activeConfiguration)
    {
        lock (_gate)
        {
            RereadConfigurationIfChanged();
            return new HostFacts(
                stateDirectory, _parsedConfiguration is { Errors: [var first, ..] } ? first : null,
                _parsedConfiguration?.Configuration?.ResourcesDigest, GetWitnessCertificateTimeLeft(activeConfiguration))
            {
                Configuration = _parsedConfiguration?.Configuration,
                ConfigurationText = _configurationText,
                IsConfigReadableByOthers = FenceConfigurationReview.IsReadableByOthers(file),
                FenceAgentMetadata = _agents.GetResults(activeConfiguration),
            };
        }
    }

    /// <summary>
    /// Rereads the configuration file if it has changed. An error is reported for as long as the file contains it, even while someone is
    /// still editing.
    /// </summary>
    private void RereadConfigurationIfChanged()
    {
        var fileInfo = new FileInfo(file);
        var stamp = fileInfo.Exists ? (fileInfo.LastWriteTimeUtc, fileInfo.Length) : default;
        if (_parsedConfiguration is not null && stamp == _fileStamp) return;
        (_fileStamp, _parsedConfiguration) = (stamp, ConfigurationCheck.Read(file));
        _configurationText =
            _parsedConfiguration.Configuration is { } configuration ? EffectiveConfiguration.FormatForComparison(configuration) : null;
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

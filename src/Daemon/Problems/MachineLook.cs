using Membership.Daemon.Configuration;
using Membership.Daemon.Counting;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Problems;

/// <summary>Polls local state that sends no notifications, such as the configuration file and the witness certificate, so that problems are found before they matter. Thread-safe.</summary>
/// <param name="file">The path of the configuration file.</param>
/// <param name="stateDirectory">The daemon's state directory.</param>
/// <param name="time">The clock used to compute the remaining lifetime of certificates.</param>
internal sealed class MachineLook(string file, string stateDirectory, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly AgentCatalog _agents = new(static agent => AgentQuestions.AskAsync(agent, AgentQuestions.Timeout), time);
    private (DateTime Written, long Length) _read;
    private ConfigurationResult? _content;
    private string? _text;
    private (TlsFiles Files, TlsCredentials Read)? _witness;

    /// <summary>The free space in the state directory as a level: 0 is unknown, 1 is full, 2 is low and 3 is sufficient.</summary>
    public int RoomLeft => ProcessSample.FreeBytes(stateDirectory) switch
    {
        null => 0,
        < MachineProblems.StateBytesNeeded => 1,
        < MachineProblems.StateFreeBytesMin => 2,
        _ => 3,
    };

    /// <summary>The time at which the configuration file was last written, in UTC.</summary>
    public DateTime FileWritten => File.GetLastWriteTimeUtc(file);

    /// <summary>A count that changes when a fence agent's metadata query completes.</summary>
    public int AgentsAnswered => _agents.Answered;

    /// <summary>Collects the current facts about this host. Unchanged files are not read again.</summary>
    public MachineFacts Take(ClusterConfiguration inForce)
    {
        lock (_gate)
        {
            ReadFile();
            return new MachineFacts(stateDirectory, _content is { Mistakes: [var first, ..] } ? first : null, _content?.Configuration?.ResourcesDigest, WitnessCertificateLeft(inForce))
            {
                Text = _text,
                IsFileExposed = FenceReview.IsExposed(file),
                Agents = _agents.Take(inForce),
            };
        }
    }

    /// <summary>Rereads the configuration file if it has changed. An error is reported for as long as the file contains it, even while someone is still editing.</summary>
    private void ReadFile()
    {
        var now = new FileInfo(file);
        var state = now.Exists ? (now.LastWriteTimeUtc, now.Length) : default;
        if (_content is not null && state == _read) return;
        (_read, _content) = (state, ConfigurationCheck.ReadAgain(file));
        _text = _content.Configuration is { } configuration ? EffectiveConfiguration.Text(configuration) : null;
    }

    private TimeSpan? WitnessCertificateLeft(ClusterConfiguration inForce)
    {
        if (inForce.Quorum.Witness is not { HasClient: true } witness) return null;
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

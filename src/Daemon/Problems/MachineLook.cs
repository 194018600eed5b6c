using Membership.Daemon.Configuration;
using Membership.Daemon.Counting;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Problems;

/// <summary>Looks at what nobody says by itself: the configuration file as it is now, the certificate for the witness. So it is known before it is needed. Any thread.</summary>
/// <param name="file">The configuration file.</param>
/// <param name="stateDirectory">Of this daemon.</param>
/// <param name="time">Says how long a certificate lasts.</param>
internal sealed class MachineLook(string file, string stateDirectory, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly AgentCatalog _agents = new(static agent => AgentQuestions.AskAsync(agent, AgentQuestions.Timeout), time);
    private (DateTime Written, long Length) _read;
    private ConfigurationResult? _content;
    private string? _text;
    private (TlsFiles Files, TlsCredentials Read)? _witness;

    /// <summary>How much room the state directory has, in steps that are told apart.</summary>
    public int RoomLeft => ProcessSample.FreeBytes(stateDirectory) switch
    {
        null => 0,
        < MachineProblems.StateBytesNeeded => 1,
        < MachineProblems.StateFreeBytesMin => 2,
        _ => 3,
    };

    /// <summary>When the configuration file was.</summary>
    public DateTime FileWritten => File.GetLastWriteTimeUtc(file);

    /// <summary>Changes when a fence agent has printed its metadata.</summary>
    public int AgentsAnswered => _agents.Answered;

    /// <summary>What there is to see now. Files that are as they were are not read again.</summary>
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

    /// <summary>Only when it has changed. Who is editing it is told of a mistake for as long as there is one.</summary>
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
            return null;   // the session with the witness says what follows from that
        }
    }
}

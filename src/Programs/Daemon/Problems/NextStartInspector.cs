using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.Configuration.Keys;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Witness.Client;
using Membership.Grpc.Tls;
using Membership.Linux;

namespace Membership.Daemon.Problems;

/// <summary>The findings of <see cref="NextStartInspector"/>.</summary>
/// <param name="KeyFileFault">Why the key file is of no use, as a sentence, or null.</param>
/// <param name="StartError">Another reason why the daemon would not start, as a sentence, or null.</param>
internal sealed record NextStartFacts(string? KeyFileFault, string? StartError)
{
    public static NextStartFacts Healthy { get; } = new(null, null);
}

/// <summary>Tries the files that the daemon would need at its next start. Thread-safe.</summary>
internal sealed class NextStartInspector(NodeConfiguration self, ConfigurationReloader reload)
{
    private readonly Lock _gate = new();
    private (ClusterConfiguration? File, int Stamp, string? Error) _tried;

    /// <summary>Returns a hash that changes when the key file is written, replaced, or gets another owner or mode.</summary>
    public int GetKeyFileStamp() => GetStamp(reload.KeyFilePath);

    /// <param name="file">The file of the next start.</param>
    public NextStartFacts CollectFacts(ClusterConfiguration file) => new(FindKeyFileFault(file.KeyFile), FindStartError(file));

    private static int GetStamp(string path) => HashCode.Combine(FileStatus.Read(path), File.GetLastWriteTimeUtc(path));

    private string? FindKeyFileFault(string path) => ConfigurationFiles.ReadKeys(path, out var errors) switch
    {
        null when !File.Exists(path) => $"{path} does not exist.",
        null => $"{path}: {errors[0].Text}",
        var keys when !KeyImpact.AreCompatible(reload.Keys, keys) => $"{path} has other keys than those that the cluster uses.",
        _ => null,
    };

    /// <summary>Loading certificates is slow, so the result is kept until one of the files changes.</summary>
    private string? FindStartError(ClusterConfiguration file)
    {
        TlsFiles?[] credentials = [file.Api.Tcp is null ? null : file.Api.Tls, file.Quorum.Witness?.Tls];
        var stamp = credentials.OfType<TlsFiles>().SelectMany(static each => (string[])[each.Authorities, each.Certificate, each.Key])
            .Aggregate(0, static (hash, path) => HashCode.Combine(hash, GetStamp(path)));
        lock (_gate)
        {
            if (!ReferenceEquals(_tried.File, file) || _tried.Stamp != stamp || _tried.Error is not null) _tried = (file, stamp, Try(file));
            return _tried.Error;
        }
    }

    private string? Try(ClusterConfiguration file)
    {
        try
        {
            if (file.Api.Tcp is not null) _ = TlsCredentials.Load(file.Api.Tls);
            WitnessSetup.ValidateNodeCertificate(file, self);
            return NextStartReview.FindRefusal(file, self, reload.Offered);
        }
        catch (Exception error) when (error is TlsFileException or DaemonStartException)
        {
            return error.Message;
        }
    }
}

using System.ComponentModel;
using System.Diagnostics;
using Membership.Grpc.Tls;

namespace Membership.Cli.Web;

/// <summary>Runs the page server, which is a program of its own so that mbr starts without a web server. It ends with mbr.</summary>
internal sealed class PageProcess : IAsyncDisposable
{
    private const string Name = "membership-page";
    private const string ServingPrefix = "serving ", FailurePrefix = "cannot listen at ";

    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(5);

    private readonly Process _process;

    private PageProcess(Process process) => _process = process;

    /// <summary>Starts the server as a client of the command's daemon.</summary>
    public static PageProcess Start(CommandContext context, IEnumerable<string> arguments)
    {
        var isRemote = RemoteDaemonProbe.IsRemote(context.Socket);
        var socket = isRemote ? RemoteDaemonProbe.Parse(context.Socket)?.GetLeftPart(UriPartial.Authority) : null;
        return Start(
            context.Host, context.Timeout, ["--socket", socket ?? context.Socket, .. arguments],
            socket is null ? null : context.Tls.Require());
    }

    public static PageProcess Start(CliHost host, TimeSpan timeout, IEnumerable<string> arguments, TlsFiles? tls = null)
    {
        var start = new ProcessStartInfo(Find(host), ["--until-eof", "--timeout-ms", $"{(long)timeout.TotalMilliseconds}", .. arguments])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            Environment =
            {
                [TlsFiles.AuthoritiesVariable] = tls?.Authorities,
                [TlsFiles.CertificateVariable] = tls?.Certificate,
                [TlsFiles.KeyVariable] = tls?.Key,
            },
        };
        try
        {
            return new PageProcess(Process.Start(start)!);   // The result is null only with UseShellExecute.
        }
        catch (Win32Exception error)
        {
            throw new CliException(ErrorCatalogue.PageServerFailed, error, ("detail", error.Message));
        }
    }

    /// <summary>Waits until the server listens at a new address, and returns its URL. Returns null if a signal has stopped it.</summary>
    /// <exception cref="CliException">The server has failed.</exception>
    public async Task<string?> ReadUrlAsync(CancellationToken cancellationToken)
    {
        var line = await _process.StandardOutput.ReadLineAsync(cancellationToken) ?? "";
        if (line.StartsWith(ServingPrefix, StringComparison.Ordinal)) return line[ServingPrefix.Length..];
        if (line.StartsWith(FailurePrefix, StringComparison.Ordinal)
            && line[FailurePrefix.Length..].Split(": ", 2) is [var address, var why])
            throw new CliException(ErrorCatalogue.CannotServePage, ("address", address), ("detail", why));
        await _process.WaitForExitAsync(cancellationToken);
        return _process.ExitCode == 0
            ? null
            : throw new CliException(ErrorCatalogue.PageServerFailed, ("detail", $"it exited with code {_process.ExitCode}"));
    }

    /// <summary>Reports each URL at which the server listens, until it ends or the token is cancelled.</summary>
    public async Task<int> RunAsync(Action<string> report, CancellationToken cancellationToken)
    {
        try
        {
            while (await ReadUrlAsync(cancellationToken) is { } url) report(url);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // A signal is the ordinary way to stop a server.
        }

        return ExitCode.Ok;
    }

    public async ValueTask DisposeAsync()
    {
        _process.StandardInput.Close();
        await _process.WaitForExitAsync().WaitAsync(ExitTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _process.Kill();
        _process.Dispose();
    }

    private static string Find(CliHost host)
    {
        var candidates = DaemonExecutable.ListCandidates(host, Name, $".build/current/{Name}/{Name}");
        return candidates.Find(File.Exists)
            ?? throw new CliException(ErrorCatalogue.PageServerFailed, ("detail", $"it is at none of {string.Join(", ", candidates)}"));
    }
}

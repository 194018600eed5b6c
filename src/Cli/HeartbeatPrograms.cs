using Membership.Cli.HeartbeatCommands;
using Membership.Grpc.Tls;

namespace Membership.Cli;

/// <summary>Emulates Linux-HA Heartbeat's commands when mbr is started through a link with one of their names, so that existing runbooks keep working.</summary>
internal static class HeartbeatPrograms
{
    /// <summary>The timeout for each daemon response in the emulated commands. Heartbeat's cl_status uses the same timeout.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Runs the command selected by the name under which the process was started.</summary>
    /// <param name="startedAs">The program name (<c>argv[0]</c>), with or without a path.</param>
    /// <param name="arguments">The remaining command-line arguments.</param>
    /// <param name="host">The streams, environment and clock that the command uses.</param>
    /// <param name="cancellationToken">Cancels the command.</param>
    public static Task<int> RunAsync(string startedAs, IReadOnlyList<string> arguments, CliHost host, CancellationToken cancellationToken)
    {
        var name = Path.GetFileName(startedAs);
        return name switch
        {
            "hb_standby" => Mbr.ReportAsync(host, json: false, () => StandbyCommands.StandbyAsync(Context(), arguments, cancellationToken)),
            "hb_takeover" => Mbr.ReportAsync(host, json: false, () => StandbyCommands.TakeOverAsync(Context(), arguments, cancellationToken)),
            "cl_status" => Mbr.ReportAsync(host, json: false, () => ClStatusCommand.RunAsync(Context(), arguments, cancellationToken)),
            _ => Mbr.RunAsync(arguments, host, cancellationToken),
        };

        CommandContext Context() => new(host, Variable("MBR_SOCKET") ?? CommonOptions.DefaultSocket, Timeout, Json: false)
        {
            Program = name,
            Tls = new NamedTlsFiles(Variable(TlsFiles.AuthoritiesVariable), Variable(TlsFiles.CertificateVariable), Variable(TlsFiles.KeyVariable)),
        };

        string? Variable(string variable) => host.Environment(variable) is { Length: > 0 } value ? value : null;
    }
}

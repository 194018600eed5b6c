using Membership.Cli.HeartbeatCommands;
using Membership.Grpc.Tls;

namespace Membership.Cli;

/// <summary>
/// Emulates Linux-HA Heartbeat's commands when mbr is started through a link with one of their names, so that existing runbooks keep
/// working.
/// </summary>
internal static class HeartbeatCommandEmulator
{
    /// <summary>The timeout for each daemon response in the emulated commands. Heartbeat's cl_status uses the same timeout.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Runs the command selected by the name under which the process was started.</summary>
    /// <param name="programName">The program name (<c>argv[0]</c>), with or without a path.</param>
    /// <param name="arguments">The remaining command-line arguments.</param>
    /// <param name="host">The streams, environment and clock that the command uses.</param>
    /// <param name="cancellationToken">Cancels the command.</param>
    public static Task<int> RunAsync(string programName, IReadOnlyList<string> arguments, CliHost host, CancellationToken cancellationToken)
    {
        var name = Path.GetFileName(programName);
        return name switch
        {
            "hb_standby" => Mbr.RunAndReportErrorsAsync(
                host, json: false, () => HeartbeatStandbyCommands.StandbyAsync(CreateContext(), arguments, cancellationToken)),
            "hb_takeover" => Mbr.RunAndReportErrorsAsync(
                host, json: false, () => HeartbeatStandbyCommands.TakeOverAsync(CreateContext(), arguments, cancellationToken)),
            "cl_status" => Mbr.RunAndReportErrorsAsync(
                host, json: false, () => ClStatusCommand.RunAsync(CreateContext(), arguments, cancellationToken)),
            _ => Mbr.RunAsync(arguments, host, cancellationToken),
        };

        CommandContext CreateContext() => new(host, ReadVariable("MBR_SOCKET") ?? CommonOptions.DefaultSocket, Timeout, Json: false)
        {
            ClientName = name,
            Tls = new OptionalTlsFiles(
                ReadVariable(TlsFiles.AuthoritiesVariable), ReadVariable(TlsFiles.CertificateVariable), ReadVariable(TlsFiles.KeyVariable)),
        };

        string? ReadVariable(string variable) => host.GetEnvironmentVariable(variable) is { Length: > 0 } value ? value : null;
    }
}

using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Report;

/// <summary>Opens connections on which the daemon withholds the arguments, environments and output of programs, also from root.</summary>
internal sealed class WithholdingConnector(IDaemonConnector inner) : IDaemonConnector
{
    /// <exception cref="CliException">The daemon does not confirm that it withholds them.</exception>
    public async Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken)
    {
        var daemon = await inner.ConnectAsync(options with { AsksToWithhold = true }, cancellationToken);
        try
        {
            var caller = await daemon.CallAsync(
                "Reading the role", call => daemon.RawAdminService.WhoAmIAsync(new WhoAmIRequest(), call), cancellationToken);
            return caller.Withholds
                ? daemon
                : throw new CliException(ErrorCatalogue.Unsupported, ("detail", "leaving out the output of programs"));
        }
        catch
        {
            await daemon.DisposeAsync();
            throw;
        }
    }

    public int? GetListenerProcessId(string socket) => inner.GetListenerProcessId(socket);
}

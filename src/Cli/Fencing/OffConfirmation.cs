using System.Text;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>Asks the operator to confirm a power-off by typing the node name again.</summary>
/// <param name="host">Provides the streams for the prompt and the reply.</param>
internal sealed class OffConfirmation(CliHost host)
{
    private const int LineMax = 256;

    /// <summary>Obtains the operator's confirmation, and throws MB1018 if it is not given.</summary>
    /// <param name="machine">The node to power off.</param>
    /// <param name="said">The value of <c>--yes</c>, or null to prompt.</param>
    /// <param name="consequences">Sentences to print before the prompt, without final periods.</param>
    /// <param name="cancellationToken">Cancelled when the operator interrupts the command.</param>
    public async Task GetAsync(Machine machine, string? said, IEnumerable<string> consequences, CancellationToken cancellationToken)
    {
        if (said is null && host.InputIsRedirected) throw NotConfirmed(machine, "confirmation is required, but standard input is not a terminal");
        if (said is null)
        {
            foreach (var consequence in consequences) await host.Error.WriteLineAsync(Escape.ForTerminal($"{consequence}."));
            await host.Error.WriteAsync(Escape.ForTerminal($"Type {machine.Name} to power it off: "));
            said = await ReadLineAsync(cancellationToken);
        }

        if (said != machine.Name) throw NotConfirmed(machine, said.Length == 0 ? "no name was entered" : $"{said} does not match the node name");
    }

    private static CliException NotConfirmed(Machine machine, string problem) => new(ErrorCatalogue.NotConfirmed, ("node", machine.Name), ("problem", problem));

    private async Task<string> ReadLineAsync(CancellationToken cancellationToken)
    {
        var line = new byte[LineMax];
        var length = 0;
        while (length < LineMax && !line.AsSpan(0, length).Contains((byte)'\n'))
        {
            var read = await host.Input.ReadAsync(line.AsMemory(length), cancellationToken).AsTask().WaitAsync(cancellationToken);   // A terminal read cannot be cancelled.
            if (read == 0) break;
            length += read;
        }

        return Encoding.UTF8.GetString(line, 0, length).Split('\n')[0].Trim();
    }
}

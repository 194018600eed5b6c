using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>Asks the operator to confirm a power-off by typing the node name again.</summary>
/// <param name="host">Provides the streams for the prompt and the reply.</param>
internal sealed class PowerOffPrompt(CliHost host)
{
    /// <summary>Obtains the operator's confirmation, and throws MB1018 if it is not given.</summary>
    /// <param name="machine">The node to power off.</param>
    /// <param name="typedName">The value of <c>--yes</c>, or null to prompt.</param>
    /// <param name="consequences">Sentences to print before the prompt, without final periods.</param>
    /// <param name="cancellationToken">Cancelled when the operator interrupts the command.</param>
    public async Task ConfirmAsync(
        Machine machine, string? typedName, IEnumerable<string> consequences, CancellationToken cancellationToken)
    {
        if (typedName is null && host.InputIsRedirected)
            throw CreateNotConfirmedError(machine, "confirmation is required, but standard input is not a terminal");
        if (typedName is null)
        {
            foreach (var consequence in consequences) await host.Error.WriteLineAsync(Escape.ForTerminal($"{consequence}."));
            await host.Error.WriteAsync(Escape.ForTerminal($"Type {machine.Name} to power it off: "));
            typedName = await Prompt.ReadLineAsync(host, cancellationToken);
        }

        if (typedName != machine.Name)
            throw CreateNotConfirmedError(
                machine, typedName.Length == 0 ? "no name was entered" : $"{typedName} does not match the node name");
    }

    private static CliException CreateNotConfirmedError(Machine machine, string problem) =>
        new(ErrorCatalogue.PowerOffNotConfirmed, ("node", machine.Name), ("problem", problem));
}

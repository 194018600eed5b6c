using System.Text;

namespace Membership.Cli.Run;

/// <summary>Reads the operator's replies from the terminal.</summary>
internal static class Prompt
{
    private const int LineBytesMax = 256;

    /// <summary>Returns true if an operator reads the command's output and can reply.</summary>
    public static bool IsAvailable(CommandContext context) => !context.Json && !context.Host.InputIsRedirected;

    /// <summary>Asks about a change for which <c>--yes</c> was not given, and throws unless the operator agrees.</summary>
    public static async Task RequireConfirmationAsync(CommandContext context, string question, CancellationToken cancellationToken)
    {
        if (!IsAvailable(context))
            throw new CliException(ErrorCatalogue.ChangeNotConfirmed, ("problem", "--yes is required with --json or without a terminal"));
        if (!await ConfirmAsync(context.Host, question, cancellationToken))
            throw new CliException(ErrorCatalogue.ChangeNotConfirmed, ("problem", "the change was not confirmed"));
    }

    /// <summary>Asks a question on standard error. Any reply other than y or yes declines.</summary>
    public static async Task<bool> ConfirmAsync(CliHost host, string question, CancellationToken cancellationToken)
    {
        await host.Error.WriteAsync($"{question} [y/N] ");
        return (await ReadLineAsync(host, cancellationToken)).ToUpperInvariant() is "Y" or "YES";
    }

    /// <summary>Reads one line, without surrounding spaces. Later lines stay unread.</summary>
    public static async Task<string> ReadLineAsync(CliHost host, CancellationToken cancellationToken)
    {
        var line = new byte[LineBytesMax];
        var length = 0;
        for (; length < LineBytesMax; length++)
        {
            // A terminal read cannot be cancelled.
            var read = await host.Input.ReadAsync(line.AsMemory(length, 1), cancellationToken).AsTask().WaitAsync(cancellationToken);
            if (read == 0 || line[length] == '\n') break;
        }

        return Encoding.UTF8.GetString(line, 0, length).Trim();
    }
}

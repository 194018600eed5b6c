using Membership.Text;

namespace Membership.Cli.Run;

/// <summary>Aborts a command with an error from the catalogue, with its placeholders filled in.</summary>
internal sealed class CliException : Exception
{
    /// <summary>
    /// Creates the error by filling the placeholders of <paramref name="entry"/>. Values are escaped, so that untrusted text cannot inject
    /// terminal control sequences.
    /// </summary>
    public CliException(ErrorEntry entry, params ReadOnlySpan<(string Name, object Value)> values)
        : this(entry, null, values)
    {
    }

    /// <summary>Creates the error and keeps the underlying exception, which is printed when <c>MBR_DEBUG</c> is set.</summary>
    public CliException(ErrorEntry entry, Exception? inner, params ReadOnlySpan<(string Name, object Value)> values)
        : base(FillPlaceholders(entry.Message, values), inner)
    {
        Entry = entry;
        Cause = FillPlaceholders(entry.Cause, values);
        Fix = FillPlaceholders(entry.Fix, values);
    }

    private CliException(CliException original, string message, string fix, string cause)
        : base(message, original.InnerException) => (Entry, Cause, Fix) = (original.Entry, cause, fix);

    /// <summary>The catalogue entry of this error.</summary>
    public ErrorEntry Entry { get; }

    /// <summary>The likely cause, with its placeholders filled in.</summary>
    public string Cause { get; }

    /// <summary>The suggested fix, with its placeholders filled in.</summary>
    public string Fix { get; }

    /// <summary>Returns the same error with other texts, which must already be escaped.</summary>
    public CliException With(string message, string fix, string? cause = null) => new(this, message, fix, cause ?? Cause);

    private static string FillPlaceholders(string template, ReadOnlySpan<(string Name, object Value)> values)
    {
        foreach (var (name, value) in values)
            template = template.Replace(
                "{" + name + "}", Escape.ForTerminal(Convert.ToString(value, System.Globalization.CultureInfo.InvariantCulture) ?? ""),
                StringComparison.Ordinal);
        return template;
    }
}

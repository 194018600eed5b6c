namespace Membership.Cli.Text;

/// <summary>The display capabilities of the output: width in cells, live redrawing, colour and Unicode.</summary>
internal sealed record Terminal(int Width, bool SupportsRedraw, bool HasColour, bool HasUnicode)
{
    /// <summary>The width assumed when it is unknown. It is large so that no columns are dropped in a file or pipe.</summary>
    public const int UnlimitedWidth = 10_000;

    /// <summary>The minimum layout width in cells. A narrower terminal wraps the lines itself.</summary>
    public const int WidthMin = 20;

    /// <summary>The number of visible rows, excluding the cursor's row. Unlimited for a file or pipe.</summary>
    public int Height { get; init; } = int.MaxValue;

    /// <summary>The capabilities of a file, a pipe or a test: unlimited width and UTF-8, without colour or redrawing.</summary>
    public static Terminal Plain { get; } = new(UnlimitedWidth, SupportsRedraw: false, HasColour: false, HasUnicode: true);

    /// <summary>Detects the capabilities of this process's standard output.</summary>
    public static Terminal Detect(Func<string, string?> environment)
    {
        var terminal = Create(Console.IsOutputRedirected, UnlimitedWidth, environment);
        return Console.IsOutputRedirected ? terminal : terminal.WithCurrentSize();
    }

    /// <summary>Returns a copy with the current size of the terminal window.</summary>
    public Terminal WithCurrentSize() =>
        this with
        {
            Width = Math.Max(TryGetSize(static () => Console.WindowWidth) ?? UnlimitedWidth, WidthMin),
            Height = TryGetSize(static () => Console.WindowHeight) - 1 ?? int.MaxValue,
        };

    /// <summary>
    /// Derives the capabilities from the redirection state, the width and the variables TERM, NO_COLOR, LC_ALL, LC_CTYPE and LANG.
    /// </summary>
    public static Terminal Create(bool redirected, int width, Func<string, string?> environment)
    {
        var dumb = environment("TERM") is null or "" or "dumb";
        var live = !redirected && !dumb;
        var noColour = environment("NO_COLOR") is { Length: > 0 };
        return new Terminal(Math.Max(width, WidthMin), live, live && !noColour, IsUtf8(environment));
    }

    private static bool IsUtf8(Func<string, string?> environment)
    {
        foreach (var name in (ReadOnlySpan<string>)["LC_ALL", "LC_CTYPE", "LANG"])
            if (environment(name) is { Length: > 0 } locale)
                return locale.Contains("UTF-8", StringComparison.OrdinalIgnoreCase)
                    || locale.Contains("utf8", StringComparison.OrdinalIgnoreCase);
        return false;
    }

    // Returns null if the terminal does not report its size.
    private static int? TryGetSize(Func<int> readSize)
    {
        try
        {
            return readSize() is > 0 and var size ? size : null;
        }
        catch (IOException)
        {
            return null;
        }
    }
}

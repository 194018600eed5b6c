using System.Runtime.CompilerServices;

namespace Membership.Explorer;

/// <summary>An interpolated string handler that formats an assertion message only if the assertion fails.</summary>
[InterpolatedStringHandler]
public ref struct AssertionMessageHandler
{
    private DefaultInterpolatedStringHandler _text;

    /// <summary>
    /// Creates the handler. The compiler calls this, and skips the formatting if the condition holds, because <paramref name="isNeeded"/>
    /// is then false.
    /// </summary>
    public AssertionMessageHandler(int literalLength, int formattedCount, bool condition, out bool isNeeded)
    {
        isNeeded = !condition;
        _text = isNeeded ? new DefaultInterpolatedStringHandler(literalLength, formattedCount) : default;
    }

    /// <summary>Appends a literal part of the message. Called by the compiler.</summary>
    public void AppendLiteral(string value) => _text.AppendLiteral(value);

    /// <summary>Appends an interpolated value to the message. Called by the compiler.</summary>
    public void AppendFormatted<T>(T value) => _text.AppendFormatted(value);

    /// <summary>Appends an interpolated value with a format string to the message. Called by the compiler.</summary>
    public void AppendFormatted<T>(T value, string? format) => _text.AppendFormatted(value, format);

    /// <summary>Returns the formatted message.</summary>
    public override string ToString() => _text.ToStringAndClear();
}

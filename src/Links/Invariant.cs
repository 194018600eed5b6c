using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;

namespace Membership.Links;

/// <summary>Assertions that can fail only because of a bug. They are also checked in release builds.</summary>
public static class Invariant
{
    /// <summary>Stops the node when <paramref name="condition"/> is false.</summary>
    /// <param name="condition">The condition that must be true.</param>
    /// <param name="id">The invariant's id in docs/internals/protocol/invariants.md.</param>
    /// <param name="details">Diagnostic values, formatted only if the condition is false.</param>
    /// <exception cref="InvariantBrokenException">The condition is false.</exception>
    public static void Holds(
        [DoesNotReturnIf(false)] bool condition, string id, [InterpolatedStringHandlerArgument(nameof(condition))] InvariantDetails details)
    {
        if (!condition) throw new InvariantBrokenException(id, details.ToString());
    }
}

/// <summary>An interpolated string handler that formats an invariant's diagnostic values only if the invariant is violated.</summary>
[InterpolatedStringHandler]
public readonly struct InvariantDetails
{
    private readonly StringBuilder? _text;   // null if the invariant holds

    /// <summary>Called by the compiler.</summary>
    public InvariantDetails(int literalLength, int formattedCount, bool condition, out bool isNeeded)
    {
        isNeeded = !condition;
        if (isNeeded) _text = new StringBuilder(literalLength + (8 * formattedCount));
    }

    /// <summary>Called by the compiler.</summary>
    public void AppendLiteral(string text) => _text?.Append(text);

    /// <summary>Called by the compiler.</summary>
    public void AppendFormatted<T>(T value) => _text?.Append(CultureInfo.InvariantCulture, $"{value}");

    /// <inheritdoc/>
    public override string ToString() => _text?.ToString() ?? "";
}

/// <summary>Thrown when an invariant is violated. The node must stop and report the invariant's id.</summary>
public sealed class InvariantBrokenException(string id, string details)
    : Exception($"invariant {id} was violated: {details}; see docs/internals/protocol/invariants.md")
{
    /// <summary>The invariant's id in docs/internals/protocol/invariants.md.</summary>
    public string Id { get; } = id;
}

namespace Membership.Text;

/// <summary>Sets apart the pieces of a message that only operators may see: a command's arguments, environment and output.</summary>
/// <remarks>
/// Such a piece stands between two marks, which stay with it through the keeper's events, the replicated state and the history. A message
/// may be shortened at its end, so a piece without a closing mark lasts until the end.
/// </remarks>
public static class ConfidentialText
{
    public const char Begin = '⟦';
    public const char End = '⟧';

    /// <summary>Returns the text as one confidential piece, or nothing for an empty text. The text cannot end the piece itself.</summary>
    /// <remarks>Final full stops stay outside, because a sentence that quotes another drops them.</remarks>
    public static string Mark(string text)
    {
        var plain = Reveal(text);
        var piece = plain.TrimEnd('.');
        return piece.Length == 0 ? plain : $"{Begin}{piece}{End}{plain[piece.Length..]}";
    }

    /// <summary>Returns the whole message without the marks.</summary>
    public static string Reveal(string message) =>
        message.AsSpan().ContainsAny(Begin, End) ? string.Concat(message.Split(Begin, End)) : message;
}

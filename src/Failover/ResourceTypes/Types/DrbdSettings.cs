namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>drbd</c> resource.</summary>
/// <param name="Resource">The name of the resource in DRBD's configuration.</param>
public sealed record DrbdSettings(string Resource)
{
    private static readonly SettingsReader Reader = new("drbd");

    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public static DrbdSettings Parse(string text)
    {
        var settings = Reader.Read<DrbdSettings>(text);
        Reader.Require(
            settings.Resource is [var first, ..] and not "all" && char.IsAsciiLetterOrDigit(first)
            && settings.Resource.All(static c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' or '.'),
            "resource must be the name of one DRBD resource");
        return settings;
    }
}

namespace Membership.ResourceTypes;

/// <summary>Keeps a read-only mount from replaying its journal, which writes to a disk that another node may have mounted.</summary>
public static class JournalReplay
{
    /// <summary>Returns the mount option that prevents the replay, or null if the type needs none.</summary>
    public static string? GetPreventingOption(string type) => type switch
    {
        "ext3" or "ext4" or "xfs" or "f2fs" or "nilfs2" => "norecovery",
        "btrfs" => "rescue=nologreplay",
        _ => null,
    };

    /// <summary>Returns true if one of the options prevents the replay.</summary>
    public static bool IsPrevented(IEnumerable<string> options) =>
        options.Any(static option => option is "norecovery" or "noload" or "nologreplay" or "rescue=nologreplay");

    /// <summary>Returns the options with which a file system of this type is mounted without a replay.</summary>
    public static IReadOnlyList<string> Prevent(string type, IReadOnlyList<string> options) =>
        GetPreventingOption(type) is not { } preventing || IsPrevented(options)
            ? options
            : [.. options.Where(static option => !TunesJournal(option)), preventing];

    /// <summary>ext4 refuses these options without its journal. They only concern writes.</summary>
    private static bool TunesJournal(string option) =>
        option.Split('=')[0] is "data" or "commit" or "journal_checksum" or "journal_async_commit";
}

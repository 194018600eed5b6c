namespace Membership.Settings;

/// <summary>Determines which restart applies a setting that cannot be reloaded.</summary>
public static class RestartScope
{
    /// <summary>
    /// Returns true if all nodes must restart at the same time, because nodes that differ in this setting cannot communicate. Otherwise a
    /// rolling restart is enough.
    /// </summary>
    /// <param name="key">The key path of the setting.</param>
    public static bool RequiresFullClusterRestart(string key) =>
        key.Split('.')[0] is "cluster" or "ring" or "link_policy" or "link_priorities" or "datagram_max";
}

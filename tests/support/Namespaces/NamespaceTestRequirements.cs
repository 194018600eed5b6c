namespace Membership.Namespaces;

/// <summary>Checks that this host has the privileges and tools to run a cluster in network namespaces.</summary>
public static class NamespaceTestRequirements
{
    private static readonly string[] Tools = ["ip", "nft", "mount", "umount"];

    /// <summary>Returns a description of the unmet requirement, or null if all are met.</summary>
    public static string? DescribeMissing(params ReadOnlySpan<string> extraTools)
    {
        if (!OperatingSystem.IsLinux()) return "network namespaces exist on Linux only";
        if (Environment.UserName != "root" && !IsRoot()) return "network namespaces need root";
        string[] wanted = [.. Tools, .. extraTools];
        var absent = wanted.Where(tool => ExternalCommand.FindExecutable(tool) is null).ToArray();
        if (absent.Length > 0) return $"not installed: {string.Join(", ", absent)}";
        return MayCreateNamespaces.Value ? null : "this environment does not allow network namespaces";
    }

    private static readonly Lazy<bool> MayCreateNamespaces = new(() => ExternalCommand.Execute("unshare", "--net", "true").Code == 0);

    private static bool IsRoot() => LinuxSystemCalls.EffectiveUser() == 0;
}

namespace Membership.Configuration;

/// <summary>Checks the extra options of a container runtime, and refuses those with which the keeper could not supervise it.</summary>
internal static class ContainerArguments
{
    private const string OwnsName = "the container is named after the resource";
    private const string OwnsImage = "the key image selects the image";
    private const string OwnsOutput = "the keeper stays attached to the container and logs its output";
    private const string OwnsCgroup = "the keeper finds the container's processes by their cgroup";

    private static readonly (string Reason, string[] Options)[] RefusedByEngines =
    [
        (OwnsName, ["--name", "--replace"]),
        (OwnsImage, ["--rootfs"]),
        (OwnsOutput, ["--detach", "--attach", "--interactive"]),
        (OwnsCgroup, ["--cgroups"]),
        ("only the cluster may restart the container, or it could run on two nodes", ["--restart", "--health-on-failure"]),
        ("the keeper removes the container after it has read the exit code", ["--rm", "--rmi"]),
        ("the container needs its own PID namespace, so that all its processes end together", ["--pid"]),
        ("it starts other containers, which the cluster would not stop", ["--pod", "--pod-id-file", "--requires"]),
    ];

    private static readonly (string Reason, string[] Options)[] RefusedByNspawn =
    [
        (OwnsName, ["--machine"]),
        (OwnsImage, ["--directory", "--image", "--oci-bundle"]),
        (OwnsOutput, ["--console", "--pipe"]),
        (OwnsCgroup, ["--register", "--keep-unit", "--slice", "--property", "--share-system"]),
    ];

    /// <summary>Returns why an argument is refused, as the rest of a sentence that quotes it. Returns null if it is accepted.</summary>
    public static string? FindError(string argument, string runtime)
    {
        // A separate value could not be told from the image, and a short option can hide in a group such as -dit.
        if (argument is not ['-', '-', >= 'a' and <= 'z', ..])
            return "but must be a long option, with its value in the same string. Example: --memory=512m.";
        var option = argument.Split('=')[0];
        // systemd-nspawn accepts abbreviated options.
        var reason = runtime == "nspawn"
            ? RefusedByNspawn.FirstOrDefault(each => each.Options.Any(name => name.StartsWith(option, StringComparison.Ordinal))).Reason
            : RefusedByEngines.FirstOrDefault(each => each.Options.Contains(option)).Reason;
        return reason is null ? null : $"which is not allowed: {reason}. Delete it.";
    }
}

using System.Text.Json;
using Membership.V1;

namespace Membership.Cli.Run;

/// <summary>
/// Formats API enum values as kebab-case names, such as <c>held-out</c> for <see cref="NodeState.HeldOut"/>. Scripts depend on these names.
/// </summary>
internal static class KebabCaseEnumNames
{
    /// <summary>Formats a state whose possible values are fixed by the API contract.</summary>
    /// <exception cref="CliException">The value is unspecified or unknown.</exception>
    public static string Format(ClusterState state, string socket) => FormatOrThrow(state, "cluster state", socket);

    /// <inheritdoc cref="Format(ClusterState, string)"/>
    public static string Format(NodeState state, string socket) => FormatOrThrow(state, "node state", socket);

    /// <inheritdoc cref="Format(ClusterState, string)"/>
    public static string Format(LinkState state, string socket) => FormatOrThrow(state, "link state", socket);

    /// <inheritdoc cref="Format(ClusterState, string)"/>
    public static string Format(NodeFileState state, string socket) => FormatOrThrow(state, "configuration file state", socket);

    /// <summary>Formats a delivery level as agreed or safe. The API contract defines an unspecified level as agreed.</summary>
    public static string Format(DeliveryLevel level) => level == DeliveryLevel.Safe ? "safe" : "agreed";

    /// <summary>
    /// Formats the reason for a group membership change. The initial member list of a watch has the reason <c>current</c>.
    /// </summary>
    public static string Format(GroupReason reason) =>
        reason == GroupReason.Unspecified ? "current" : FindName(reason) ?? $"reason-{(int)reason}";

    /// <summary>Formats a state. An unknown value from a newer daemon becomes <c>state-</c> followed by its number.</summary>
    public static string Format(ResourceState state) => FindName(state) ?? $"state-{(int)state}";

    /// <inheritdoc cref="Format(ResourceState)"/>
    public static string Format(MachineState state) => FindName(state) ?? $"state-{(int)state}";

    /// <inheritdoc cref="Format(ResourceState)"/>
    public static string Format(OutlookKind kind) => FindName(kind) ?? $"state-{(int)kind}";

    /// <inheritdoc cref="Format(ResourceState)"/>
    public static string Format(CopyRole role) => FindName(role) ?? $"state-{(int)role}";

    /// <inheritdoc cref="Format(ResourceState)"/>
    public static string Format(CopySyncState state) => FindName(state) ?? $"state-{(int)state}";

    /// <summary>
    /// Formats a problem level as note, warning or critical. An unknown value from a newer daemon becomes <c>level-</c> followed by its
    /// number.
    /// </summary>
    public static string Format(ProblemLevel level) => FindName(level) ?? $"level-{(int)level}";

    private static string FormatOrThrow<T>(T value, string description, string socket) where T : struct, Enum =>
        FindName(value)
        ?? throw new CliException(ErrorCatalogue.InvalidResponse, ("socket", socket), ("detail", $"{description} {value:D} is unknown"));

    // The value 0 is Unspecified and has no name.
    private static string? FindName<T>(T value) where T : struct, Enum =>
        !value.Equals(default(T)) && Enum.GetName(value) is { } name ? JsonNamingPolicy.KebabCaseLower.ConvertName(name) : null;
}

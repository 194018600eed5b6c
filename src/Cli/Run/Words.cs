using System.Text.Json;
using Membership.V1;

namespace Membership.Cli.Run;

/// <summary>Formats API enum values as kebab-case names, such as <c>held-out</c> for <see cref="NodeState.HeldOut"/>. Scripts depend on these names.</summary>
internal static class Words
{
    /// <summary>Formats a state whose possible values are fixed by the API contract.</summary>
    /// <exception cref="CliException">The value is unspecified or unknown.</exception>
    public static string Of(ClusterState state, string socket) => Known(state, "cluster state", socket);

    /// <inheritdoc cref="Of(ClusterState, string)"/>
    public static string Of(NodeState state, string socket) => Known(state, "node state", socket);

    /// <inheritdoc cref="Of(ClusterState, string)"/>
    public static string Of(LinkState state, string socket) => Known(state, "link state", socket);

    /// <inheritdoc cref="Of(ClusterState, string)"/>
    public static string Of(NodeFileState state, string socket) => Known(state, "configuration file state", socket);

    /// <summary>Formats a delivery level as agreed or safe. The API contract defines an unspecified level as agreed.</summary>
    public static string Of(DeliveryLevel level) => level == DeliveryLevel.Safe ? "safe" : "agreed";

    /// <summary>Formats the reason for a group membership change. The initial member list of a watch has the reason <c>current</c>.</summary>
    public static string Of(GroupReason reason) => reason == GroupReason.Unspecified ? "current" : Find(reason) ?? $"reason-{(int)reason}";

    /// <summary>Formats a state. An unknown value from a newer daemon becomes <c>state-</c> followed by its number.</summary>
    public static string Of(ResourceState state) => Find(state) ?? $"state-{(int)state}";

    /// <inheritdoc cref="Of(ResourceState)"/>
    public static string Of(MachineState state) => Find(state) ?? $"state-{(int)state}";

    /// <summary>Formats a problem level as note, warning or critical. An unknown value from a newer daemon becomes <c>level-</c> followed by its number.</summary>
    public static string Of(ProblemLevel level) => Find(level) ?? $"level-{(int)level}";

    private static string Known<T>(T value, string what, string socket) where T : struct, Enum =>
        Find(value) ?? throw new CliException(ErrorCatalogue.BadAnswer, ("socket", socket), ("detail", $"{what} {value:D} is unknown"));

    // The value 0 is Unspecified and has no name.
    private static string? Find<T>(T value) where T : struct, Enum =>
        !value.Equals(default(T)) && Enum.GetName(value) is { } name ? JsonNamingPolicy.KebabCaseLower.ConvertName(name) : null;
}

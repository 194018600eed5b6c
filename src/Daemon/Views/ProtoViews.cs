using System.Globalization;
using Membership.Daemon.Configuration;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>Converts membership views to their protobuf messages.</summary>
internal sealed class ProtoViews(CurrentConfiguration configuration)
{
    /// <summary>Formats an incarnation id as 16 hexadecimal digits.</summary>
    public static string Boot(ulong boot) => boot.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Converts an installed view to its protobuf message.</summary>
    public Proto.View Of(InstalledView installed)
    {
        var view = installed.View;
        return new Proto.View
        {
            Id = view.Id.ToString(),
            Transitional = view.Transitional,
            Number = view.Number,
            Members = { view.Members.Select(Member) },
            Previous = view.Previous?.ToString() ?? "",
            Joined = { view.Joined.Select(Member) },
            Left = { view.Left.Select(Member) },
            TNs = installed.Time,
            Revision = installed.Revision,
        };
    }

    private Proto.ViewMember Member(ViewMember member) =>
        new() { Node = member.Node.Value, Name = configuration.NameOf(member.Node) ?? "", Boot = Boot(member.Boot) };
}

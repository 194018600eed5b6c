using System.Text;
using Google.Protobuf;
using Membership.Changes.Editing;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Changes;

/// <summary>Writes <c>exclusive: true</c> for the services that a change would otherwise make ordinary. Does no I/O.</summary>
public static class LastingProtection
{
    private const string FileName = "membership.yaml";

    /// <summary>Returns the change with those keys. An invalid file is left for the daemon to report.</summary>
    /// <remarks>
    /// While any node can be fenced, a service also stays exclusive if only the key is missing. The draft that has caused the key lacks it,
    /// and a tool may apply that draft again and again.
    /// </remarks>
    public static ConfigurationChange AddTo(ConfigurationChange change, ResourceTable table)
    {
        var exclusive = table.Resources.Where(static each => each.Exclusive).ToDictionary(static each => each.Name);
        if (exclusive.Count == 0 || ConfigurationReader.Read(FileName, change.File.Span, null).Configuration is not { } file) return change;
        var hasFencing = file.Nodes.Any(static node => node.CanBeProvedOff);
        var services = file.Protection.WithoutProof
            .Where(each => exclusive.TryGetValue(each.Name, out var active) && (active.ProtectedByDefault || hasFencing)).ToList();
        if (services.Count == 0) return change;
        var editor = services.Aggregate(new YamlEditor(FileName, TextFileDecoder.Decode(change.File.ToByteArray())), Protect);
        var unfenced = file.Nodes.Where(static node => !node.CanBeProvedOff).Select(static node => node.Name).ToList();
        return change with
        {
            File = ByteString.CopyFrom(editor.Text, Encoding.UTF8),
            Warnings =
            [
                .. change.Warnings,
                $"The cluster cannot fence {NameListFormatter.Join(unfenced, "or")}, so exclusive: true is written for "
                + $"{NameListFormatter.Join(services.ConvertAll(static each => each.Name))}. "
                + "To allow a failover without fencing, set exclusive: false.",
            ],
        };
    }

    /// <summary>The key would remove the default of <c>kill_after</c>, so that is written too.</summary>
    private static YamlEditor Protect(YamlEditor editor, OrdinaryService service)
    {
        string[] killAfter = ["resources", service.Name, "health", "kill_after"];
        if (service.KillAfter is { } limit && editor.Find(killAfter) is null)
            editor = editor.With(killAfter, YamlEditor.CreateScalar(Units.Format(limit)));
        return editor.With(["resources", service.Name, "exclusive"], YamlEditor.CreateScalar("true"));
    }
}

using System.Collections.Concurrent;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;

namespace Membership.Exploration.Cluster.Copying;

/// <summary>Lists the reference fields of a type in a fixed order, including those nested in its struct fields.</summary>
/// <remarks>
/// The list is compiled into a method that overwrites those references. It uses Reflection.Emit, because expression trees cannot assign
/// read-only fields.
/// </remarks>
internal sealed class ReferenceLayout
{
    private const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
    private static readonly ConcurrentDictionary<Type, ReferenceLayout> Cache = [];
    // The method is declared below.
    private static readonly MethodInfo ResolveReferenceMethod =
        typeof(ReferenceLayout).GetMethod(nameof(ResolveReference), BindingFlags.Static | BindingFlags.NonPublic)!;

    private readonly FieldInfo[][] _paths;
    private readonly Type _type;
    private Action<object, object[], int[], int>? _redirectObject;
    private Delegate? _redirectElement;

    private ReferenceLayout(Type type)
    {
        _type = type;
        var paths = new List<FieldInfo[]>();
        Collect(type, [], paths);
        _paths = [.. paths];
    }

    /// <summary>The number of references in one instance, or in one array element if the type is a struct.</summary>
    public int ReferenceCount => _paths.Length;

    public static ReferenceLayout ForType(Type type) => Cache.GetOrAdd(type, static key => new ReferenceLayout(key));

    /// <summary>Returns the references of an instance in layout order.</summary>
    public IEnumerable<object?> References(object instance)
    {
        foreach (var path in _paths)
        {
            object? value = instance;
            foreach (var field in path)
            {
                // Boxing has already unwrapped a Nullable<T>, to its value or to null.
                if (value is not null && !IsFieldOfNullable(field)) value = field.GetValue(value);
            }
            yield return value;
        }
    }

    /// <summary>Returns the field path of a reference, for error messages.</summary>
    public string FormatFieldPath(int reference) => $"{_type.Name}.{string.Join('.', _paths[reference].Select(field => field.Name))}";

    /// <summary>
    /// Redirects the references of a shallow copy to the other copies. Reference i is set to the copy with the one-based number
    /// <c>slots[start + i]</c>, and stays unchanged if that number is 0.
    /// </summary>
    public void RedirectReferences(object copy, object[] copies, int[] slots, int start) =>
        (_redirectObject ??= CompileForObject())(copy, copies, slots, start);

    /// <summary>
    /// Redirects the references in each element of an array of structs, as <see cref="RedirectReferences"/> does for an object.
    /// </summary>
    public void RedirectElementReferences(Array copy, object[] copies, int[] slots, int start)
    {
        _redirectElement ??= CompileForElement();
        ElementLoops.ForType(_type)(copy, _redirectElement, copies, slots, start, ReferenceCount);
    }

    private static bool IsFieldOfNullable(FieldInfo field) =>
        field.DeclaringType is { } owner && Nullable.GetUnderlyingType(owner) is not null;

    private static void Collect(Type type, FieldInfo[] prefix, List<FieldInfo[]> paths)
    {
        for (var level = type; level is not null && level != typeof(object) && level != typeof(ValueType); level = level.BaseType)
        {
            foreach (var field in level.GetFields(Declared).OrderBy(field => field.MetadataToken))
            {
                if (field.FieldType.IsPointer || field.FieldType.IsPrimitive || field.FieldType.IsEnum) continue;
                if (!field.FieldType.IsValueType) paths.Add([.. prefix, field]);
                else if (field.FieldType != type) Collect(field.FieldType, [.. prefix, field], paths);
            }
        }
    }

    private Action<object, object[], int[], int> CompileForObject()
    {
        var method = new DynamicMethod(
            $"Fix{_type.Name}", null, [typeof(object), typeof(object[]), typeof(int[]), typeof(int)], _type.Module, skipVisibility: true);
        Emit(method.GetILGenerator());
        return method.CreateDelegate<Action<object, object[], int[], int>>();
    }

    private Delegate CompileForElement()
    {
        var method = new DynamicMethod(
            $"Fix{_type.Name}", null, [_type.MakeByRefType(), typeof(object[]), typeof(int[]), typeof(int)], _type.Module,
            skipVisibility: true);
        Emit(method.GetILGenerator());
        return method.CreateDelegate(typeof(ElementRedirector<>).MakeGenericType(_type));
    }

    private void Emit(ILGenerator il)
    {
        for (var i = 0; i < _paths.Length; i++)
        {
            EmitOwnerAddress(il, _paths[i]);
            EmitOwnerAddress(il, _paths[i]);
            il.Emit(OpCodes.Ldfld, _paths[i][^1]);
            il.Emit(OpCodes.Ldarg_1);
            il.Emit(OpCodes.Ldarg_2);
            il.Emit(OpCodes.Ldarg_3);
            il.Emit(OpCodes.Ldc_I4, i);
            il.Emit(OpCodes.Add);
            il.Emit(OpCodes.Call, ResolveReferenceMethod);
            il.Emit(OpCodes.Stfld, _paths[i][^1]);
        }
        il.Emit(OpCodes.Ret);
    }

    private static void EmitOwnerAddress(ILGenerator il, FieldInfo[] path)
    {
        il.Emit(OpCodes.Ldarg_0);
        foreach (var field in path.AsSpan(..^1)) il.Emit(OpCodes.Ldflda, field);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static object? ResolveReference(object? current, object[] copies, int[] slots, int index)
    {
        var number = slots[index];
        return number == 0 ? current : copies[number - 1];
    }
}

/// <summary>Redirects the references of one array element to the copied objects.</summary>
internal delegate void ElementRedirector<T>(ref T element, object[] copies, int[] slots, int start);

/// <summary>Provides loops over arrays whose element type is known only at run time.</summary>
internal static class ElementLoops
{
    private static readonly ConcurrentDictionary<Type, Action<Array, Delegate, object[], int[], int, int>> Cache = [];

    public static Action<Array, Delegate, object[], int[], int, int> ForType(Type element) => Cache.GetOrAdd(element, static key =>
        // The method is declared below.
        typeof(ElementLoops).GetMethod(nameof(Loop), BindingFlags.Static | BindingFlags.NonPublic)!.MakeGenericMethod(key)
            .CreateDelegate<Action<Array, Delegate, object[], int[], int, int>>());

    private static void Loop<T>(Array array, Delegate fix, object[] copies, int[] slots, int start, int count)
    {
        var each = (ElementRedirector<T>)fix;
        foreach (ref var element in ((T[])array).AsSpan())
        {
            each(ref element, copies, slots, start);
            start += count;
        }
    }
}

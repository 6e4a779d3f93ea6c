//! Parsing and printing.

use schema::framing::Payload;
use schema::{Format, Import, Origin};

use crate::support::{assert_refused, avro, decode, json, parse, record};

#[test]
fn the_text_has_the_layout_of_java() {
    for (source, text) in [
        ("{'type':'string'}", "'string'"),
        (
            r"{'type':'int','1':['\'2\\',-3,4,3.7037037037037037]}",
            r"{'type':'int','1':['\'2\\',-3,4,3.7037037037037037]}",
        ),
        (
            "/* é\n */ {'x':'\\'//', 'type':'int'} // end",
            "{'type':'int','x':'\\'//'}",
        ),
        (
            "{'type':'int','x':[1e7,0.00025,1.50,'\\u001f']}",
            "{'type':'int','x':[1.0E7,2.5E-4,1.5,'\\u001F']}",
        ),
        (
            "{'aliases':['a.Q','b.Q'],'z':1,'fields':[{'default':null,'type':['null','a.R'],'name':'f'}],'name':'a.R','type':'record'}",
            "{'type':'record','name':'R','namespace':'a','fields':[{'name':'f','type':['null','R'],'default':null}],'z':1,'aliases':['Q','b.Q']}",
        ),
        (
            &record("R", &[("a", "'S'"), ("b", &record("S", &[]))]),
            &record("R", &[("a", &record("S", &[])), ("b", "'S'")]),
        ),
    ] {
        assert_eq!(avro(source).text(), json(text));
    }
}

#[test]
fn normalizing_sorts_properties_and_aliases_but_not_fields() {
    let written = record(
        "R",
        &[("b", "'int','doc':'d','aliases':['y','x'],'q':1,'p':2"), ("a", "'int'")],
    );
    let sorted = record(
        "R",
        &[("b", "'int','doc':'d','aliases':['x','y'],'p':2,'q':1"), ("a", "'int'")],
    );
    assert_eq!(avro(&written).text(), json(&written));
    assert_eq!(avro(&written).normalized(), json(&sorted));
}

#[test]
fn what_older_registries_accepted_is_refused_as_new_but_loads() {
    for (name, field, words) in [
        ("R", "'int','default':null", "R.f: the default is null"),
        (
            "R",
            "'int','default':3000000000",
            "R.f: the default doesn't fit the type int",
        ),
        ("my-record", "'int'", "\"my-record\" isn't a valid name"),
        ("my-space.R", "'int'", "\"my-space\" isn't a valid name"),
        ("R", "{'type':{'type':'int'}}", "must be a name"),
    ] {
        let text = record(name, &[("f", field)]);
        assert_refused(parse(&text, Origin::New), words);
        assert_eq!(
            decode(&*parse(&text, Origin::Stored).unwrap(), &[14]),
            Ok(json("{'f':7}"))
        );
    }
}

#[test]
fn an_invalid_schema_is_refused_with_the_reason() {
    for (text, words) in [
        ("{", "isn't JSON"),
        ("'integer'", "the type integer is unknown"),
        ("['int',{'type':'int'}]", "int twice"),
        ("[['int']]", "a branch of a union"),
        ("{'type':'fixed','name':'F','size':-1}", "size"),
        (
            "{'type':'enum','name':'E','symbols':['A'],'default':'B'}",
            "one of the symbols",
        ),
        (&record("R", &[("f", "{'type':'array'}")]), "R.f: \"items\" is missing"),
        (&record("R", &[("f", "'int'"), ("f", "'int'")]), "the field f twice"),
        (&record("R", &[("f", &record("R", &[]))]), "two different definitions"),
    ] {
        assert_refused(parse(text, Origin::New), words);
    }
}

#[test]
fn a_referenced_type_is_printed_by_name_even_if_the_client_inlines_it() {
    let item = json(&record("shop.Item", &[("n", "['null','int']")]));
    let imports = [Import {
        name: "shop.Item",
        text: &item,
    }];
    let order = |item: &str| json(&record("Order", &[("item", item)]));
    for written in ["'shop.Item'", "{'type':'shop.Item'}", &item] {
        let schema = schema::parse(Format::Avro, &order(written), &imports, Origin::New).unwrap();
        assert_eq!(schema.text(), order("'shop.Item'"));
        assert_eq!(schema.record_names(Payload::after_prefix(&[])), ["Order"]);
        assert_eq!(decode(&*schema, &[2, 14]), Ok(json("{'item':{'n':7}}")));
    }
    let other = order(&item.replace("int", "long"));
    assert_refused(
        schema::parse(Format::Avro, &other, &imports, Origin::New),
        "two different definitions",
    );
}

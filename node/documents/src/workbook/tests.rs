use std::io::{Cursor, Write};

use zip::{ZipWriter, write::SimpleFileOptions};

use crate::saved::SavedAs;

const MIB: usize = 1 << 20;

fn packed(parts: &[(&str, &str)]) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in parts {
        zip.start_file(*name, SimpleFileOptions::default()).unwrap();
        zip.write_all(content.as_bytes()).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

/// Its sheets are `First` and `Second`. The styles 1 to 3 show a date with its time, a time, and a duration, and 4 shows five digits.
fn xlsx(first: &str, second: &str) -> Vec<u8> {
    xlsx_merging(first, second, "")
}

fn xlsx_merging(first: &str, second: &str, merged: &str) -> Vec<u8> {
    let sheet = |rows| format!("<worksheet><sheetData>{rows}</sheetData>{merged}</worksheet>");
    let kind = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let link = |id, kind_end, target| {
        format!(r#"<Relationship Id="{id}" Type="{kind}/{kind_end}" Target="{target}"/>"#)
    };
    let links =
        link("a", "worksheet", "worksheets/a.xml") + &link("b", "worksheet", "worksheets/b.xml");
    packed(&[
        ("[Content_Types].xml", "<Types/>"),
        (
            "_rels/.rels",
            &format!(
                "<Relationships>{}</Relationships>",
                link("w", "officeDocument", "xl/workbook.xml")
            ),
        ),
        (
            "xl/workbook.xml",
            r#"<workbook><sheets><sheet name="First" r:id="a"/><sheet name="Second" r:id="b"/></sheets><calcPr fullCalcOnLoad="1"/></workbook>"#,
        ),
        ("xl/_rels/workbook.xml.rels", &format!("<Relationships>{links}</Relationships>")),
        (
            "xl/styles.xml",
            r#"<styleSheet><numFmts><numFmt numFmtId="164" formatCode="00000"/></numFmts><cellXfs><xf numFmtId="0"/><xf numFmtId="22"/><xf numFmtId="20"/><xf numFmtId="46"/><xf numFmtId="164"/></cellXfs></styleSheet>"#,
        ),
        ("xl/worksheets/a.xml", &sheet(first)),
        ("xl/worksheets/b.xml", &sheet(second)),
    ])
}

fn ods(rows: &str) -> Vec<u8> {
    packed(&[
        ("mimetype", "application/vnd.oasis.opendocument.spreadsheet"),
        ("META-INF/manifest.xml", "<manifest:manifest/>"),
        (
            "content.xml",
            &format!(
                r#"<office:spreadsheet><table:table table:name="First">{rows}</table:table></office:spreadsheet>"#
            ),
        ),
    ])
}

fn read(bytes: &[u8], sheet: &str) -> Result<String, String> {
    SavedAs::named("", sheet)?.text(bytes, MIB).map_err(|error| error.to_string())
}

const TEXT: &str = r#"<row r="1"><c r="A1" t="inlineStr"><is><t>Doe, Ann</t></is></c></row>"#;

// Goal: a time that a sum has carried beyond midnight is no date in 1900, and both kinds of workbook spell it alike.
#[test]
fn a_time_beyond_midnight_stays_a_time() {
    let row = r#"<row r="1"><c r="A1" s="2"><v>1.25</v></c></row>"#;
    assert_eq!(read(&xlsx(row, ""), "").as_deref(), Ok("30:00:00;\n"));
    let row =
        r#"<table:table-row><table:table-cell office:time-value="PT30H00M00S"/></table:table-row>"#;
    assert_eq!(read(&ods(row), "").as_deref(), Ok("30:00:00;\n"));
}

// Goal: both kinds of workbook give the CSV of their sheet, whose lines have the numbers of its rows.
#[test]
fn sheets_become_their_csv() {
    let expected = "Doe, Ann;\n;\n020 7946;;442079460001;0.3;TRUE;2027-01-04 09:30:00;2027-01-04;08:00:00;36:00:00\n";
    let row = r#"<row r="3" hidden="1"><c r="A3" t="inlineStr"><is><t>020
7946</t></is></c><c r="C3"><v>442079460001</v></c><c r="D3"><f>0.1+0.2</f><v>0.30000000000000004</v></c>
        <c r="E3" t="b"><v>1</v></c><c r="F3" s="1"><v>46391.395833333336</v></c><c r="G3" s="1"><v>46391</v></c>
        <c r="H3" s="2"><v>0.333333333333333</v></c><c r="I3" s="3"><v>1.5</v></c></row>"#;
    assert_eq!(read(&xlsx(&format!("{TEXT}{row}"), ""), "").as_deref(), Ok(expected));
    let rows = r#"<table:table-row><table:table-cell office:value-type="string"><text:p>Doe, Ann</text:p></table:table-cell></table:table-row>
        <table:table-row><table:table-cell table:number-columns-repeated="16384"/></table:table-row>
        <table:table-row><table:table-cell office:value-type="string"><text:p>020</text:p><text:p>7946</text:p></table:table-cell>
        <table:table-cell/><table:table-cell office:value="442079460001"/><table:table-cell table:formula="of:=0.1+0.2" office:value="0.3"/>
        <table:table-cell office:boolean-value="true"/><table:table-cell office:date-value="2027-01-04T09:30:00"/>
        <table:table-cell office:date-value="2027-01-04"/><table:table-cell office:time-value="PT08H00M00S"/>
        <table:table-cell office:time-value="PT36H00M00S"/></table:table-row>
        <table:table-row table:number-rows-repeated="1048573"><table:table-cell table:number-columns-repeated="16384"/></table:table-row>"#;
    assert_eq!(read(&ods(rows), "").as_deref(), Ok(expected));
}

// Goal: a merged cell stands in each of its rows that says something else too, and in no row below them.
#[test]
fn a_merged_cell_holds_for_each_of_its_rows() {
    let expected = Ok("1;2;3\n1;4;3\n;\n;5\n");
    let rows = r#"<row r="1"><c r="A1"><v>1</v></c><c r="B1"><v>2</v></c><c r="C1"><v>3</v></c></row>
        <row r="2"><c r="B2"><v>4</v></c></row><row r="4"><c r="B4"><v>5</v></c></row>"#;
    let merged = r#"<mergeCells><mergeCell ref="A1:A3"/><mergeCell ref="C1:D2"/></mergeCells>"#;
    assert_eq!(read(&xlsx_merging(rows, "", merged), "").as_deref(), expected);
    let rows = r#"<table:table-row><table:table-cell office:value="1" table:number-rows-spanned="3"/><table:table-cell office:value="2"/>
        <table:table-cell office:value="3" table:number-rows-spanned="2" table:number-columns-spanned="2"/></table:table-row>
        <table:table-row><table:covered-table-cell/><table:table-cell office:value="4"/><table:covered-table-cell/></table:table-row>
        <table:table-row><table:covered-table-cell/></table:table-row>
        <table:table-row><table:table-cell/><table:table-cell office:value="5"/></table:table-row>"#;
    assert_eq!(read(&ods(rows), "").as_deref(), expected);
}

// Goal: a number keeps the zeros that its format shows before it, and a fraction stays its value.
#[test]
fn numbers_keep_their_zeros() {
    let expected = Ok("00123;00123;123;0.25\n");
    let row = r#"<row r="1"><c r="A1" s="4"><v>123</v></c><c r="B1" s="4"><f>A1</f><v>123</v></c>
        <c r="C1"><v>123</v></c><c r="D1" s="4"><v>0.25</v></c></row>"#;
    assert_eq!(read(&xlsx(row, ""), "").as_deref(), expected);
    let row = r#"<table:table-row><table:table-cell office:value="123" table:number-columns-repeated="2"><text:p>00123</text:p></table:table-cell>
        <table:table-cell office:value="123"><text:p>123.00</text:p></table:table-cell>
        <table:table-cell office:value="0.25"><text:p>00000</text:p></table:table-cell></table:table-row>"#;
    assert_eq!(read(&ods(row), "").as_deref(), expected);
}

// Goal: a truth value that LibreOffice stores as a number is read as its word, and a plain 1 stays a number.
#[test]
fn truth_values_keep_their_words() {
    let row = r#"<table:table-row><table:table-cell table:formula="of:=1=1" office:value="1"><text:p>TRUE</text:p></table:table-cell>
        <table:table-cell office:value="0"><text:p>FALSCH</text:p></table:table-cell>
        <table:table-cell office:value="1"><text:p>1 day</text:p></table:table-cell></table:table-row>"#;
    assert_eq!(read(&ods(row), "").as_deref(), Ok("TRUE;FALSCH;1\n"));
}

// Goal: no sheet is guessed, and no formula is taken for an empty cell.
#[test]
fn doubt_stops_the_reading() {
    let both = xlsx(TEXT, &TEXT.replace("Ann", "Bob"));
    assert!(
        read(&both, "").unwrap_err().contains("\"First\", \"Second\"; choose one with --sheet")
    );
    assert!(read(&both, "Third").unwrap_err().contains("no sheet \"Third\""));
    for sheet in ["second", "2"] {
        assert_eq!(read(&both, sheet).as_deref(), Ok("Doe, Bob;\n"));
    }
    assert_eq!(read(&xlsx("", TEXT), "").as_deref(), Ok("Doe, Ann;\n"));
    let unstored = xlsx(r#"<row r="2"><c r="AB2"><f>1+1</f><v></v></c></row>"#, "");
    assert!(read(&unstored, "").unwrap_err().contains("cell AB2 has a formula"));
    let placeholder = xlsx(r#"<row r="1"><c r="A1"><f>1+1</f><v>0</v></c></row>"#, "");
    assert!(read(&placeholder, "").unwrap_err().contains("cell A1 has a formula"));
    let empty_text = xlsx(r#"<row r="1"><c r="A1" t="str"><f>""</f><v></v></c></row>"#, "");
    assert_eq!(read(&empty_text, "").as_deref(), Ok(";\n"));
    assert!(read(&packed(&[("202.txt", "2025550143")]), "").unwrap_err().contains("unpack it"));
    assert!(read(b"\x1f\x8b\x08", "").unwrap_err().contains("unpack it"));
    assert!(read(b"\xd0\xcf\x11\xe0\xa1", "").unwrap_err().contains("save it as .xlsx"));
}

// Goal: a small file cannot grow beyond the limit, by its compression, its repetitions or its empty cells.
#[test]
fn growth_is_limited() {
    let repeated = r#"<table:table-row table:number-rows-repeated="1000000">
        <table:table-cell table:number-columns-repeated="90" office:value="1"/></table:table-row>"#;
    for (bytes, cause) in [
        (xlsx(&" ".repeat(5 * MIB), ""), "unpacks to more than 4 MiB"),
        (ods(repeated), "unpacks to more than 4 MiB"),
        (
            xlsx(r#"<row r="1000000"><c r="A1000000"><v>1</v></c></row>"#, ""),
            "more than 1 MiB of text",
        ),
    ] {
        assert!(read(&bytes, "").unwrap_err().contains(cause), "{cause}");
    }
}

// Goal: a formula that gives the empty text has a stored result, as LibreOffice writes it.
#[test]
fn an_empty_result_is_stored() {
    let row = r#"<table:table-row><table:table-cell office:value-type="string"><text:p>Ann</text:p></table:table-cell>
        <table:table-cell table:formula="of:=IF(1;&quot;&quot;)"><text:p/></table:table-cell></table:table-row>"#
        .replace("\n        ", "");
    assert_eq!(read(&ods(&row), "").as_deref(), Ok("Ann;\n"));
}

// Goal: a cell that is merged sideways holds in a column of refusals, and a merged heading or title is not repeated.
#[test]
fn a_merged_cell_holds_in_a_column_of_refusals() {
    let expected = Ok("Leads;\nName;;Mail;DNC\nAnn;;yes;yes\nBob;;ask;ask\nNorth;\n");
    // Each text with the number of its columns.
    let table: [&[(&str, u8)]; 5] = [
        &[("Leads", 4)],
        &[("Name", 2), ("Mail", 1), ("DNC", 1)],
        &[("Ann", 2), ("yes", 2)],
        &[("Bob", 2), ("ask", 2)],
        &[("North", 4)],
    ];
    let mut xlsx_rows = Vec::new();
    let mut areas = Vec::new();
    let mut ods_rows = Vec::new();
    for (row, cells) in (1..).zip(table) {
        xlsx_rows.push(format!(r#"<row r="{row}">"#));
        ods_rows.push("<table:table-row>".to_owned());
        let mut column = b'A';
        for &(text, width) in cells {
            let first = char::from(column);
            let last = char::from(column + width - 1);
            column += width;
            xlsx_rows
                .push(format!(r#"<c r="{first}{row}" t="inlineStr"><is><t>{text}</t></is></c>"#));
            areas.push(format!(r#"<mergeCell ref="{first}{row}:{last}{row}"/>"#));
            ods_rows.push(format!(
                r#"<table:table-cell office:value-type="string" table:number-columns-spanned="{width}"><text:p>{text}</text:p></table:table-cell>"#
            ));
            ods_rows.push("<table:covered-table-cell/>".repeat(usize::from(width - 1)));
        }
        xlsx_rows.push("</row>".to_owned());
        ods_rows.push("</table:table-row>".to_owned());
    }
    let merged = format!("<mergeCells>{}</mergeCells>", areas.concat());
    assert_eq!(read(&xlsx_merging(&xlsx_rows.concat(), "", &merged), "").as_deref(), expected);
    assert_eq!(read(&ods(&ods_rows.concat()), "").as_deref(), expected);
}

// Goal: a date is rounded to the second, so it is the day that a spreadsheet shows.
#[test]
fn dates_are_rounded_to_the_second() {
    let expected = Ok("2027-01-11;2027-01-10 09:30:00\n");
    let row = r#"<table:table-row><table:table-cell office:date-value="2027-01-10T23:59:59.99"/><table:table-cell office:date-value="2027-01-10T09:30:00.4"/></table:table-row>"#;
    assert_eq!(read(&ods(row), "").as_deref(), expected);
    let row = r#"<row r="1"><c r="A1" s="1"><v>46397.99999988426</v></c><c r="B1" s="1"><v>46397.39583796296</v></c></row>"#;
    assert_eq!(read(&xlsx(row, ""), "").as_deref(), expected);
}

use super::*;

fn reader(region: &str) -> Reader {
    Reader::of(Plan::of_region(region).unwrap())
}

fn read(reader: &Reader, text: &str) -> String {
    match reader.read(text) {
        Ok(Reading { number, scope: Scope::AsShown, .. }) => {
            format!("{} as shown", number.expose())
        }
        Ok(Reading { number, extension, .. }) if extension.is_empty() => number.expose().to_owned(),
        Ok(Reading { number, extension, .. }) => format!("{} then {extension}", number.expose()),
        Err(error) => format!("{error:?}"),
    }
}

fn shown(text: &str) -> PhoneNumber {
    PhoneNumber::normalise(text.as_bytes()).unwrap()
}

// Goal: each example of each region is read from both of its spellings, and a trunk gets digits that lead back to it.
#[test]
fn every_example_is_read() {
    let mut wrong = Vec::new();
    for row in crate::rows(include_str!("../../data/examples.tsv")) {
        let (reader, number) = (reader(row[0]), row[2]);
        let dialled = reader.dialled(&shown(number));
        for written in [row[3], row[4], &dialled] {
            let whole = reader.read(written).and_then(|read| read.check_whole());
            if read(&reader, written) != number || whole.is_err() {
                wrong.push(format!("{} {written}: {}", row[0], read(&reader, written)));
            }
        }
    }
    assert_eq!(wrong, [""; 0]);
}

// Goal: without a country, pasted spellings mean the same number, and what could be anybody's says so.
#[test]
fn pasted_spellings() {
    let london = "+442079460893";
    for (written, number) in [
        ("+44 (0)20 7946 0893", london),
        ("+39 (0)331 123456", "+390331123456"),
        ("sip:+442079460893@carrier.example;user=phone", london),
        ("(+44) (0)20 7946-0893\n", london),
        ("+44\u{a0}20\u{2013}7946\u{202f}0893\u{200b}\u{fe0d}\u{61c}", london),
        ("＋４４（２０）７９４６ー０８９３", london),
        ("+٤٤ ٢٠ ۷۹۴۶ ०८९३", london),
        ("+𝟜𝟜 𝟐𝟎 7946 0893", london),
        ("tel:+44%2020%207946%200893", london),
        ("<tel:%2B442079460893>", london),
        ("callto://+442079460893/", london),
        ("tel:2079460893;phone-context=+44", london),
        ("=\"+442079460893\"", london),
        ("+44.20.7946.0893", london),
        ("+44 020 7946 0893", london),
        ("TEL:+442079460893;ext=7", "+442079460893 then 7"),
        ("+44 20 7946 0893 Ext. 12", "+442079460893 then 12"),
        ("+44 20 7946 0893 (x12)", "+442079460893 then 12"),
        ("+442079460893,,123456789#", "+442079460893 then 123456789#"),
        ("0221/12 34 567", "02211234567 as shown"),
        ("0044 20 7946 0893", "00442079460893 as shown"),
        ("8304", "8304"),
        ("442079460893.0", "Decimal"),
        ("442079460893,00", "Decimal"),
        ("4.42079E+11", "Shortened"),
        ("4,42E+11", "Shortened"),
        ("+442079460003/04", "Several"),
        ("020 7946 0003 / 020 7946 0004", "Several"),
        ("020 7946 0003, 020 7946 0004", "Several"),
        ("020 7946 0003 020 7946 0004", "Several"),
        ("+49 (0)33203/12345", "+493320312345"),
        ("+7 8 926 123 45 67", "+79261234567"),
        ("+39 06 1234 5678", "+390612345678"),
        ("202,5550143", "NoNumber"),
        ("+442079460893 or 12", "NoNumber"),
        ("", "NoNumber"),
        ("+", "NoNumber"),
        ("Phone", "NoNumber"),
    ] {
        assert_eq!(read(&Reader::default(), written), number, "{written}");
    }
}

// Goal: a region's usual spellings end in one form, for people and for carriers.
#[test]
fn national_spellings() {
    for (region, written, number) in [
        ("GB", "0044 020 7946 0893", "+442079460893"),
        ("GB", "442079460893", "+442079460893"),
        ("GB", "07700 900123", "+447700900123"),
        ("GB", "999", "999"),
        ("US", "1 212 555 0100", "+12125550100"),
        ("US", "911 555 0143", "+19115550143"),
        ("US", "011 44 20 7946 0893", "+442079460893"),
        ("US", "0044 20 7946 0893", "+442079460893"),
        ("IT", "393 123 4567", "+393931234567"),
        ("IT", "39 392 1234567", "+393921234567"),
        ("DK", "45 45 12 34 56", "+4545123456"),
        ("RU", "(812) 123-45-67", "+78121234567"),
        ("RU", "8 812 123 45 67", "+78121234567"),
        ("RU", "8 10 49 30 1234567", "+49301234567"),
        ("BR", "(55) 99123-4567", "+5555991234567"),
        ("BR", "0 15 11 96123-4567", "+5511961234567"),
        ("AR", "011 15-2345-6789", "+5491123456789"),
        ("AU", "0011 44 20 7946 0893", "+442079460893"),
    ] {
        assert_eq!(read(&reader(region), written), number, "{written}");
        assert_eq!(reader(region).of_caller(&shown(written)).expose(), number, "{written}");
    }
}

// Goal: digits that may be of two countries become neither. Who writes them is told, and a caller is shown as they came.
#[test]
fn nothing_is_guessed() {
    for (region, written) in [
        ("GB", "49301234567"),
        ("GB", "2079460893"),
        ("GB", "902079460893"),
        ("US", "442079460893"),
        ("US", "5550100"),
        ("IT", "442079460893"),
    ] {
        assert_eq!(read(&reader(region), written), format!("Ambiguous(Plan({region}))"));
        assert_eq!(reader(region).of_caller(&shown(written)), shown(written));
    }
    assert_eq!(read(&reader("GB"), "020 7946 08931"), "Length(Plan(GB))");
    let london = Reader { rivals: vec![Plan::of_region("DE").unwrap()], ..reader("GB") };
    assert!(read(&london, "0171 3920012").starts_with("OtherCountry"));
    assert_eq!(read(&london, "020 7946 0893"), "+442079460893");
    assert_eq!(read(&london, "0049 171 3920012"), "+491713920012");
}

// Goal: a trunk gets what people dial in its country, or the prefixes that an operator has set.
#[test]
fn numbers_are_dialled() {
    for (region, number, dialled) in [
        ("US", "+12125550100", "12125550100"),
        ("US", "+442079460893", "011442079460893"),
        ("AU", "+611800160401", "1800160401"),
        ("AU", "+61255501234", "0255501234"),
        ("AR", "+5491123456789", "0111523456789"),
        ("BR", "+551511961234567", "+551511961234567"),
        ("IT", "+390612345678", "0612345678"),
        ("IT", "+390088123456789", "00390088123456789"),
        ("IT", "+39112", "0039112"),
    ] {
        assert_eq!(reader(region).dialled(&shown(number)), dialled);
    }
    let prefixes = Prefixes { national: Some("90".into()), international: Some("900".into()) };
    let behind_nine = Reader { prefixes, ..reader("GB") };
    for (number, dialled) in [("+442079460893", "902079460893"), ("+49301234567", "90049301234567")]
    {
        assert_eq!(behind_nine.dialled(&shown(number)), dialled);
        assert_eq!(read(&behind_nine, dialled), number);
    }
}

// Goal: the beginning of numbers gets its country, and a list that must protect gets no beginning without one.
#[test]
fn beginnings() {
    for (region, written, plain, global) in [
        ("GB", "0044 20", "+4420", Some("+4420")),
        ("GB", "020 79", "+442079", Some("+442079")),
        ("GB", "2079", "2079", None),
        ("US", "303", "303", Some("+1303")),
        ("IT", "06", "+3906", Some("+3906")),
    ] {
        assert_eq!(reader(region).read_beginning(written).unwrap().number.expose(), plain);
        let read = reader(region).read_global_beginning(written).ok();
        assert_eq!(read.as_ref().map(|read| read.number.expose()), global, "{written}");
    }
}

#![cfg_attr(fuzzing, no_main)]

cmq_fuzz::target!("id_token");
